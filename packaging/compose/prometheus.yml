global: { scrape_interval: 5s, evaluation_interval: 15s }
rule_files: [alerts.yml]
scrape_configs:
  - job_name: dunlin
    static_configs:
      - targets: ["n1:7401", "n2:7401", "n3:7401"]
