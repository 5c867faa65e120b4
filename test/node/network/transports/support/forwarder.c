// usage: forwarder pair|req LISTEN_URL DIAL_URL. Prints the bound port, or 0 for IPC.
#include <nng/nng.h>
#include <nng/protocol/pair0/pair.h>
#include <nng/protocol/reqrep0/rep.h>
#include <nng/protocol/reqrep0/req.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void check(int status) {
  if (status == 0) return;
  fprintf(stderr, "%s\n", nng_strerror(status));
  exit(1);
}

int main(int argc, char **argv) {
  if (argc != 4) return 2;
  int is_pair = strcmp(argv[1], "pair") == 0;
  int port = 0;
  nng_socket front, back;
  nng_listener listener;
  check(is_pair ? nng_pair0_open_raw(&front) : nng_rep0_open_raw(&front));
  check(is_pair ? nng_pair0_open_raw(&back) : nng_req0_open_raw(&back));
  check(nng_socket_set_ms(back, NNG_OPT_RECONNMINT, 20));
  check(nng_dial(back, argv[3], NULL, 0));
  check(nng_listen(front, argv[2], &listener, 0));
  nng_listener_get_int(listener, NNG_OPT_TCP_BOUND_PORT, &port);
  printf("port %d\n", port);
  fflush(stdout);
  check(nng_device(front, back));
}
