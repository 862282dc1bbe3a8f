//! What to use instead of each command of Redis that the port refuses.

/// `name` is in upper case.
pub(super) fn advice(name: &[u8]) -> &'static str {
    match name {
        b"DECR" | b"DECRBY" | b"LPOP" | b"RPOP" | b"BLPOP" | b"BRPOP" | b"SPOP" => {
            "it has no id, so a retry would take a second unit; use SLUICE.CART cart HOLD user \
             ITEM product quantity"
        }
        b"INCR" | b"LPUSH" | b"RPUSH" => {
            "a rollback without an id could invent a unit; use SLUICE.CART cart HOLD user without \
             items, or SLUICE.PRODUCT product RESTOCK id quantity for new goods"
        }
        b"INCRBY" | b"HINCRBY" | b"INCRBYFLOAT" | b"HINCRBYFLOAT" | b"ZINCRBY" => {
            "it has no id, so a retry would lose or invent units; use SLUICE.CART to take \
             units and to give them back, or SLUICE.PRODUCT product RESTOCK id quantity"
        }
        b"EVAL" | b"EVALSHA" | b"EVAL_RO" | b"EVALSHA_RO" | b"SCRIPT" | b"FCALL" | b"FCALL_RO"
        | b"FUNCTION" => {
            "Sluice runs no scripts; use SLUICE.CART for the script that deducts stock, and \
             for its rollback"
        }
        b"SET" | b"SETNX" | b"SETEX" | b"PSETEX" | b"GETSET" | b"MSET" | b"MSETNX" | b"HSET"
        | b"HSETNX" | b"HMSET" => {
            "it would forget the units that were sold; use SLUICE.PRODUCT product PUT stock, or \
             SLUICE.PRODUCT product COUNT id units during a sale; SLUICE.CART needs no lock"
        }
        b"WATCH" => "use SLUICE.CART, which checks and takes the units in one step",
        b"SADD" | b"SREM" | b"SISMEMBER" | b"SMEMBERS" | b"SCARD" => {
            "Sluice remembers the buyers; use SLUICE.PRODUCT product TERMS PER_USER_LIMIT 1, and \
             SLUICE.USER user RESERVATIONS"
        }
        b"DEL" | b"UNLINK" | b"GETDEL" | b"HDEL" | b"EXPIRE" | b"PEXPIRE" | b"EXPIREAT" => {
            "use SLUICE.PRODUCT product TERMS CLOSES_MS time, or SLUICE.PRODUCT product RETIRE"
        }
        b"HGET" | b"HMGET" | b"HGETALL" | b"LLEN" => {
            "use GET product, MGET, or SLUICE.PRODUCT product SHOW"
        }
        b"XADD" | b"XSETID" => "only a change of stock adds an entry; use SLUICE.CART with NOTE",
        b"XACKDEL" | b"XDELEX" => "only retention deletes events; use XACK",
        b"EXISTS" | b"TYPE" => {
            "use GET for a product; for the key of the stream, set adapters.stream_key"
        }
        b"CLUSTER" | b"READONLY" => {
            "every node forwards commands to the leader; connect as to a single server, or use \
             Sentinel"
        }
        _ => "this is Sluice, which stores only stock; COMMAND DOCS lists its commands",
    }
}
