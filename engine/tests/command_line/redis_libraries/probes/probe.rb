# Uses the features of redis-rb that shops use. `../thorough/features.rs` checks the output.

require "redis"

account = ENV["ACCOUNT"] unless ENV["ACCOUNT"].empty?
client = Redis.new(port: ENV["PORT"], username: account, password: ENV["TOKEN"], id: "checkout",
                   timeout: 60)
puts "name: #{client.call("CLIENT", "GETNAME")}"
puts "select: #{client.select(0)}"
replies = client.pipelined do |pipeline|
  pipeline.call("SLUICE.CART", ENV["CART"], "HOLD", "ada", "ITEM", "SNK-AIR-42", "1")
  pipeline.call("SLUICE.CART", ENV["CART"], "SHOW")
end
puts "pipeline: #{replies.map(&:first).join(" ")}"
begin
  client.decr("stock")
rescue Redis::CommandError => error
  puts "decr: #{error.message}"
end
hold = ["SLUICE.CART", ENV["MULTI_CART"], "HOLD", "bob", "ITEM", "SNK-AIR-42", "1"]
begin
  client.multi { |transaction| transaction.call(*hold) }
rescue Redis::CommandError => error
  puts "multi: #{error.message}"
end
puts "json: #{client.call("SLUICE.CART", ENV["CART"], "SHOW", "JSON")}"
