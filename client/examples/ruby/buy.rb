# Buys one unit of product 42 for user 7 with redis-rb. See docs/start/from-redis.md.

require "redis"
require "securerandom"

ATTEMPTS = 5

CLIENT = Redis.new(
  url: ENV.fetch("SLUICE_REDIS_URL", "redis://127.0.0.1:7379"),
  password: ENV["SLUICE_TOKEN"],
  timeout: 5
)

# Returns a UUIDv7: the time in milliseconds, and then random bits.
def new_id
  format("%012x7%s", (Time.now.to_r * 1000).to_i, SecureRandom.uuid.delete("-")[13..])
end

def may_retry?(error)
  error.is_a?(Redis::BaseConnectionError) ||
    error.message.start_with?("UNAVAILABLE", "OUTCOME_UNKNOWN")
end

# Sends a command until it has an outcome, and returns the status. Each attempt has the same id, so
# the command takes effect only once.
def call(*command)
  (1..ATTEMPTS).each do |attempt|
    return CLIENT.call(*command).first
  rescue Redis::BaseError => error
    raise if attempt == ATTEMPTS || !may_retry?(error)

    sleep(0.1 * attempt)
  end
end

product = 42
user = 7
id = new_id
status = call("SLUICE.RESERVE", product, id, user, 1)
case status
when "reserved" then nil
when "insufficient", "sold_out"
  abort("no unit is free")
else abort("refused: #{status}")
end

# The user pays here. If the payment fails, send SLUICE.CANCEL instead.
status = call("SLUICE.CONFIRM", product, id)
abort("refund the payment: #{status}") unless status == "confirmed"
puts "bought with the id #{id}"
