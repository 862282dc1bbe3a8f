# Uses the features of redis-rb that shops use. `../features.rs` checks the output.

require "redis"

account = ENV["ACCOUNT"] unless ENV["ACCOUNT"].empty?
client = Redis.new(port: ENV["PORT"], username: account, password: ENV["TOKEN"], id: "checkout",
                   timeout: 60)
puts "name: #{client.call("CLIENT", "GETNAME")}"
puts "select: #{client.select(0)}"
replies = client.pipelined do |pipeline|
  pipeline.call("SLUICE.RESERVE", 42, ENV["ID"], 7, 1)
  pipeline.call("SLUICE.CONFIRM", 42, ENV["ID"])
end
puts "pipeline: #{replies.map(&:first).join(" ")}"
begin
  client.decr("stock")
rescue Redis::CommandError => error
  puts "decr: #{error.message}"
end
begin
  client.multi { |transaction| transaction.call("SLUICE.RESERVE", 42, ENV["MULTI_ID"], 8, 1) }
rescue Redis::CommandError => error
  puts "multi: #{error.message}"
end
puts "json: #{client.call("SLUICE.SHOW", 42, ENV["ID"], "JSON")}"
