-- Gives a hold up: removes its deadline, frees its unit and the buyer's limit, and adds an event.
-- The hold stays, so that a late copy of its request takes nothing.
-- KEYS: stock, buyers, deadlines, events. ARGV: id, user.
if redis.call('ZREM', KEYS[3], ARGV[1]) == 0 then return 0 end
redis.call('INCR', KEYS[1])
redis.call('HINCRBY', KEYS[2], ARGV[2], '-1')
redis.call('XADD', KEYS[4], '*', 'cancelled', ARGV[1])
return 1
