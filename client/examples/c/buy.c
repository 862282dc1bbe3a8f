// Buys one unit of product 42 for user 7 with hiredis. See docs/start/from-redis.md.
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

enum { ATTEMPTS = 5, ID_BYTES = 33, STATUS_BYTES = 32 };

// Writes a UUIDv7: the time in milliseconds, and then random bits.
static void new_id(char id[ID_BYTES]) {
    uint64_t random[2];
    struct timeval now;
    if (getentropy(random, sizeof random) != 0) err(1, "getentropy");
    gettimeofday(&now, NULL);
    uint64_t time = (uint64_t)now.tv_sec * 1000 + now.tv_usec / 1000;
    uint64_t high = time << 16 | 0x7000 | (random[0] & 0xfff);
    uint64_t low = UINT64_C(1) << 63 | random[1] >> 2;
    snprintf(id, ID_BYTES, "%016" PRIx64 "%016" PRIx64, high, low);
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

// Sends a command until it has an outcome, and writes the status. Each attempt has the same id, so
// the command takes effect only once.
static void call(char status[STATUS_BYTES], const char *format, ...) {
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
            snprintf(status, STATUS_BYTES, "%s", reply->element[0]->str);
            freeReplyObject(reply);
            return;
        } else if (attempt == ATTEMPTS || !may_retry(reply->str)) {
            errx(1, "%s", reply->str);
        }
        freeReplyObject(reply);
        usleep(100000 * attempt);
    }
}

int main(void) {
    // Otherwise a write to a lost connection ends the program.
    signal(SIGPIPE, SIG_IGN);
    const char *product = "42", *user = "7";
    char id[ID_BYTES], status[STATUS_BYTES];

    new_id(id);
    call(status, "SLUICE.RESERVE %s %s %s 1", product, id, user);
    if (!strcmp(status, "insufficient") || !strcmp(status, "sold_out"))
        errx(1, "no unit is free");
    if (strcmp(status, "reserved") != 0)
        errx(1, "refused: %s", status);

    // The user pays here. If the payment fails, send SLUICE.CANCEL instead.
    call(status, "SLUICE.CONFIRM %s %s", product, id);
    if (strcmp(status, "confirmed") != 0)
        errx(1, "refund the payment: %s", status);
    printf("bought with the id %s\n", id);
    return 0;
}
