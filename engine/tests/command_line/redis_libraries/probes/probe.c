// Uses the features of hiredis that shops use. `../thorough/features.rs` checks the output.

#include <err.h>
#include <stdio.h>
#include <stdlib.h>

#include <hiredis/hiredis.h>

static redisContext *client;

// Reads the next reply, which must have this type. Returns its text, or that of its first element.
static const char *next(int type) {
    void *next_reply;
    if (redisGetReply(client, &next_reply) != REDIS_OK) errx(1, "%s", client->errstr);
    redisReply *reply = next_reply;
    if (reply->type != type) errx(1, "expected a reply of type %d, got %d", type, reply->type);
    return type == REDIS_REPLY_ARRAY ? reply->element[0]->str : reply->str;
}

int main(void) {
    const char *account = getenv("ACCOUNT"), *token = getenv("TOKEN"), *cart = getenv("CART");
    const char *multi_cart = getenv("MULTI_CART");
    client = redisConnect("127.0.0.1", atoi(getenv("PORT")));
    if (*account) redisAppendCommand(client, "AUTH %s %s", account, token);
    else redisAppendCommand(client, "AUTH %s", token);
    redisAppendCommand(client, "CLIENT SETNAME checkout");
    redisAppendCommand(client, "CLIENT GETNAME");
    redisAppendCommand(client, "SELECT 0");
    redisAppendCommand(client, "SLUICE.CART %s HOLD ada ITEM SNK-AIR-42 1", cart);
    redisAppendCommand(client, "SLUICE.CART %s SHOW", cart);
    redisAppendCommand(client, "DECR stock");
    redisAppendCommand(client, "MULTI");
    redisAppendCommand(client, "SLUICE.CART %s HOLD bob ITEM SNK-AIR-42 1", multi_cart);
    redisAppendCommand(client, "EXEC");
    redisAppendCommand(client, "SLUICE.CART %s SHOW JSON", cart);

    next(REDIS_REPLY_STATUS);
    next(REDIS_REPLY_STATUS);
    printf("name: %s\n", next(REDIS_REPLY_STRING));
    printf("select: %s\n", next(REDIS_REPLY_STATUS));
    printf("pipeline: %s", next(REDIS_REPLY_ARRAY));
    printf(" %s\n", next(REDIS_REPLY_ARRAY));
    printf("decr: %s\n", next(REDIS_REPLY_ERROR));
    next(REDIS_REPLY_STATUS);
    next(REDIS_REPLY_ERROR);
    printf("multi: %s\n", next(REDIS_REPLY_ERROR));
    printf("json: %s\n", next(REDIS_REPLY_STRING));
    return 0;
}
