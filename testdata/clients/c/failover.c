/* hiredis's part of TestLibraries: see libraries_test.go.
 * usage: failover SETTINGS */
#include <hiredis/hiredis.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* after returns what follows a text in the settings, which have no blanks or escapes. */
static char *after(char *settings, const char *text) { return strstr(settings, text) + strlen(text); }

int main(int argc, char **argv) {
  if (argc != 2) return 2;
  int port = atoi(after(after(argv[1], "\"nodes\":"), "\"port\":")), count = 0;
  int pause = atoi(after(argv[1], "\"pause\":"));
  char *keys[16], *list = strtok(after(argv[1], "\"keys\":["), "]");
  for (char *key = strtok(list, "\","); key != NULL && count < 16; key = strtok(NULL, "\",")) keys[count++] = key;

  signal(SIGPIPE, SIG_IGN);
  redisContext *c = redisConnect("127.0.0.1", port);
  for (int n = 0; fflush(stdout) == 0; n++, usleep(1000 * pause)) {
    redisReply *r = redisCommand(c, "SADD %s %d", keys[n % count], n);
    if (r != NULL && r->type == REDIS_REPLY_INTEGER) {
      printf("acked %d\n", n);
    } else {
      printf("failed %s\n", r == NULL ? c->errstr : r->str);
      redisReconnect(c);
    }
    freeReplyObject(r);
  }
  return 1;
}
