# Three nodes, Prometheus and Grafana. docs/install.md#docker-compose shows how to start them.
name: dunlin

x-node: &node
  build: .
  restart: unless-stopped
  stop_grace_period: 1m
  secrets: [redis]
x-cluster: &cluster
  DUNLIN_PEERS: n1,n2,n3
  DUNLIN_FOUNDERS: "3"
  DUNLIN_HTTP_ADDRESS: 0.0.0.0:7501
  DUNLIN_SERVER_REDIS_PASSWORD_FILE: /run/secrets/redis
  KV_ENDPOINTS: n1:7101,n2:7101,n3:7101

services:
  n1:
    <<: *node
    environment: { <<: *cluster, DUNLIN_NODE: n1 }
    volumes: ["n1:/data"]
    ports: ["127.0.0.1:6379:6379", "127.0.0.1:7101:7101", "127.0.0.1:7401:7401", "127.0.0.1:7501:7501"]
  n2:
    <<: *node
    environment: { <<: *cluster, DUNLIN_NODE: n2 }
    volumes: ["n2:/data"]
    ports: ["127.0.0.1:6380:6379", "127.0.0.1:7102:7101", "127.0.0.1:7402:7401", "127.0.0.1:7502:7501"]
  n3:
    <<: *node
    environment: { <<: *cluster, DUNLIN_NODE: n3 }
    volumes: ["n3:/data"]
    ports: ["127.0.0.1:6381:6379", "127.0.0.1:7103:7101", "127.0.0.1:7403:7401", "127.0.0.1:7503:7501"]

  prometheus:
    image: prom/prometheus:v3.5.0
    restart: unless-stopped
    volumes:
      - ./packaging/compose/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./docs/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus
    ports: ["127.0.0.1:9090:9090"]

  grafana:
    image: grafana/grafana:12.1.0
    restart: unless-stopped
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dunlin.json
    volumes:
      - ./packaging/compose/datasource.yml:/etc/grafana/provisioning/datasources/prometheus.yml:ro
      - ./docs/grafana.json:/etc/grafana/dunlin.json:ro
    ports: ["127.0.0.1:3000:3000"]

volumes: { n1: {}, n2: {}, n3: {}, prometheus: {} }
secrets: { redis: { file: ./password } }
