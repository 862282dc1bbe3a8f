# Sends commands through Sentinel with redis-rb.
require "redis"

password, ca = ENV.values_at("SLUICE_TOKEN", "SLUICE_TRUST")
sentinels = ARGV.map { |node| node.split(":") }.map { |host, port| { host:, port:, password: } }
options = { host: "mymaster", sentinels:, password:, connect_timeout: 1, timeout: 3 }
options.merge!(ssl: true, ssl_params: { ca_file: ca }) if ca
master, replica = %i[master slave].map { |role| Redis.new(role:, **options) }

$stdout.sync = true
$stdin.each_line do |line|
  words = line.split
  puts words[0] == "GET" ? replica.get(words[1]) : master.call(*words).join(" ")
rescue Redis::BaseError, OpenSSL::SSL::SSLError => error
  puts error.inspect
end
