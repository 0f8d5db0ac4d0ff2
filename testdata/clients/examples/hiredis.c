#include <hiredis/hiredis.h>
#include <stdio.h>

int main(void) { /* real code frees each reply */
  redisContext *c = redisConnect("127.0.0.1", 7001);
  redisCommand(c, "DPUT c milk");
  redisCommand(c, "DPUT c bread");
  redisReply *all = redisCommand(c, "DGET c");
  redisCommand(c, "DPUT c bread,milk CONTEXT %s", all->element[0]->str);
  redisReply *cart = redisCommand(c, "GET c");
  printf("%zu %s\n", (size_t)all->element[1]->elements, cart->str);
}
