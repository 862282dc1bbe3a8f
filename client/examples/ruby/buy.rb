# Buys one pair of SNK-AIR-42 for Ada with redis-rb. See docs/start/from-redis.md.

require "redis"
require "securerandom"

ATTEMPTS = 5

CLIENT = Redis.new(
  url: ENV.fetch("SLUICE_REDIS_URL", "redis://127.0.0.1:7379"),
  password: ENV["SLUICE_TOKEN"],
  timeout: 5
)

def may_retry?(error)
  error.is_a?(Redis::BaseConnectionError) ||
    error.message.start_with?("UNAVAILABLE", "OUTCOME_UNKNOWN")
end

# Sends a command until it has an outcome, and returns the fields of the reply with its `status`.
# A repeated hold or settle has no further effect.
def call(*command)
  (1..ATTEMPTS).each do |attempt|
    return Hash["status", *CLIENT.call(*command)]
  rescue Redis::BaseError => error
    raise if attempt == ATTEMPTS || !may_retry?(error)

    sleep(0.1 * attempt)
  end
end

cart = SecureRandom.uuid
hold = call("SLUICE.CART", cart, "HOLD", "ada", "ITEM", "SNK-AIR-42", 1, "TAG", 0)
case hold["status"]
when "reserved" then nil
when "insufficient", "sold_out"
  abort("no unit is free")
else abort("refused: #{hold["status"]}")
end

# Ada pays here, with the reference as the idempotency key. Your provider names the payment.
payment = "pay-#{cart}"
status = call("SLUICE.PAYMENT", hold["reference"], "SETTLE", payment)["status"]
abort("refund the payment #{payment}") if status == "refund"
abort("staff must decide about #{payment}: #{status}") unless status == "sold"
puts "bought the cart #{cart}"
