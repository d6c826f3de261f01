# Usage: ruby client.rb PORT... As client.js, for redis-rb.
require "redis"

client = Redis.new(url: "redis://dunlin", sentinels: ARGV.map { |port| { host: "127.0.0.1", port: port.to_i } })
$stdout.sync = true
$stdin.each_line do |key|
  puts client.set(key.chomp, 1).downcase
rescue Redis::BaseError => error
  puts error.inspect
end
