/* hiredis's part of incrementWithAllClients: see client_libraries_test.go.
 * usage: counters ROUNDS PORT */
#include <hiredis/hiredis.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char *count = "-- hiredis\nredis.call('INCR', KEYS[2]) return redis.call('INCR', KEYS[1])";
static const char *unlock = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0";

static redisContext *c;

/* number returns what a command has answered: a number, or the elements of an array; -1: nothing. */
static long long number(const char *format, ...) {
  va_list args;
  va_start(args, format);
  redisReply *r = format == NULL ? NULL : redisvCommand(c, format, args);
  va_end(args);
  if (format == NULL) redisGetReply(c, (void **)&r); /* of a command that is on its way */
  if (r == NULL || r->type == REDIS_REPLY_ERROR) {
    fprintf(stderr, "%s: %s\n", format, r == NULL ? c->errstr : r->str);
    exit(1);
  }
  long long n = r->type == REDIS_REPLY_NIL       ? -1
                : r->type == REDIS_REPLY_INTEGER ? r->integer
                : r->type == REDIS_REPLY_ARRAY   ? (long long)r->elements
                                                 : atoll(r->str);
  freeReplyObject(r);
  return n;
}

int main(int argc, char **argv) {
  if (argc != 3 || (c = redisConnect("127.0.0.1", atoi(argv[2]))) == NULL || c->err) return 2;
  for (long long n = 0, now; n < atoi(argv[1]); n++) {
    for (int i = 0; i < 50; i++) {
      redisAppendCommand(c, "SET hiredis:%d %lld", i, n);
      redisAppendCommand(c, "GET hiredis:%d", i);
    }
    for (int i = 0; i < 100; i++)
      if (number(NULL) != (i % 2 ? n : 0)) return 3;
    do {
      number("WATCH watched");
      now = number("GET watched");
      number("MULTI");
      number("SET watched %lld", now < 0 ? 1 : now + 1);
      number("INCR watched:hiredis");
    } while (number("EXEC") < 0);
    if (number("EVAL %s 2 scripted scripted:hiredis", count) <= n) return 4;
    while (number("SET lock hiredis NX PX 60000") < 0) usleep(20000);
    now = number("GET locked");
    number("SET locked %lld", now < 0 ? 1 : now + 1);
    if (number("EVAL %s 1 lock hiredis", unlock) != 1) return 5;
  }
  redisFree(c);
  return 0;
}
