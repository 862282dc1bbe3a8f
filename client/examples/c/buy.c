// Buys one pair of SNK-AIR-42 for Ada with hiredis. See docs/start/from-redis.md.
//
// Build it with `cc buy.c -lhiredis -o buy`. It does not use TLS.

#include <err.h>
#include <inttypes.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/time.h>
#include <unistd.h>

#include <hiredis/hiredis.h>

enum { ATTEMPTS = 5, CART_BYTES = 33 };

static void new_cart(char cart[CART_BYTES]) {
    uint64_t random[2];
    if (getentropy(random, sizeof random) != 0) err(1, "getentropy");
    snprintf(cart, CART_BYTES, "%016" PRIx64 "%016" PRIx64, random[0], random[1]);
}

// Connects and logs in. If the connection fails, the field `err` of the result is set.
static redisContext *open_client(void) {
    const char *url = getenv("SLUICE_REDIS_URL"), *token = getenv("SLUICE_TOKEN");
    char host[256] = "127.0.0.1";
    int port = 7379;
    if (url && sscanf(url, "redis://%255[^:]:%d", host, &port) != 2) {
        errx(1, "SLUICE_REDIS_URL must have the form redis://HOST:PORT");
    }
    struct timeval timeout = {.tv_sec = 5};
    redisContext *client = redisConnectWithTimeout(host, port, timeout);
    if (!client) errx(1, "out of memory");
    if (!client->err && redisSetTimeout(client, timeout) == REDIS_OK && token) {
        redisReply *reply = redisCommand(client, "AUTH %s", token);
        if (reply && reply->type == REDIS_REPLY_ERROR) errx(1, "%s", reply->str);
        freeReplyObject(reply);
    }
    return client;
}

static bool may_retry(const char *error) {
    return strstr(error, "UNAVAILABLE ") == error || strstr(error, "OUTCOME_UNKNOWN ") == error;
}

// Sends a command until it has an outcome, and returns the reply, which the caller frees. A
// repeated hold or settle has no further effect.
static redisReply *call(const char *format, ...) {
    static redisContext *client;
    for (int attempt = 1;; attempt++) {
        if (!client) client = open_client();
        va_list arguments;
        va_start(arguments, format);
        redisReply *reply = client->err ? NULL : redisvCommand(client, format, arguments);
        va_end(arguments);
        if (!reply) {
            if (attempt == ATTEMPTS) errx(1, "%s", client->errstr);
            redisFree(client);
            client = NULL;
        } else if (reply->type == REDIS_REPLY_ARRAY) {
            return reply;
        } else if (attempt == ATTEMPTS || !may_retry(reply->str)) {
            errx(1, "%s", reply->str);
        }
        freeReplyObject(reply);
        usleep(100000 * attempt);
    }
}

// A reply has the status, and then the name and the value of each field.
static const char *field(const redisReply *reply, const char *name) {
    for (size_t at = 1; at + 1 < reply->elements; at += 2) {
        if (!strcmp(reply->element[at]->str, name)) return reply->element[at + 1]->str;
    }
    errx(1, "the reply has no field %s", name);
}

int main(void) {
    // Otherwise a write to a lost connection ends the program.
    signal(SIGPIPE, SIG_IGN);
    char cart[CART_BYTES];
    new_cart(cart);

    redisReply *hold = call("SLUICE.CART %s HOLD %s ITEM %s 1 TAG 0", cart, "ada", "SNK-AIR-42");
    const char *status = hold->element[0]->str;
    if (!strcmp(status, "insufficient") || !strcmp(status, "sold_out"))
        errx(1, "no unit is free");
    if (strcmp(status, "reserved") != 0)
        errx(1, "refused: %s", status);

    // Ada pays here, with the reference as the idempotency key. Your provider names the payment.
    const char *reference = field(hold, "reference");
    redisReply *settlement = call("SLUICE.PAYMENT %s SETTLE pay-%s", reference, cart);
    status = settlement->element[0]->str;
    if (!strcmp(status, "refund"))
        errx(1, "refund the payment pay-%s", cart);
    if (strcmp(status, "sold") != 0)
        errx(1, "staff must decide about pay-%s: %s", cart, status);
    printf("bought the cart %s\n", cart);
    freeReplyObject(settlement);
    freeReplyObject(hold);
    return 0;
}
