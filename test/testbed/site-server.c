/*
 * The web server for tests that update a service under load. Every response is "<version> <host name>".
 *   /slow    takes 20 s, and sends a dot every half second so that a client notices if the server is gone
 *   /socket  is a WebSocket that replies to every message with the same text
 *   /times   adds three timestamps: when the server started listening, its first request, and its first for /times
 * usage: site-server VERSION [BEHAVIOR [MILLISECONDS]]
 *        site-server check   (sends a request to the local server, for Docker's health check)
 * BEHAVIOR: serves; exits (immediately); refuses (every request, with status 500); turns (serves for MILLISECONDS, then
 *           refuses); lingers (after SIGTERM, keeps running until no client has been connected for a second)
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

static const int port = 80, dots = 40, backlog = 1024;
static const char *version, *conduct = "serves";
static char host[64];
static long long refusesFromMs;
static atomic_llong listenedMs, askedMs, visitedMs;
static atomic_int connections;
static atomic_bool isEnding;

static long long clock_ms(clockid_t clock) {
  struct timespec now;
  clock_gettime(clock, &now);
  return now.tv_sec * 1000LL + now.tv_nsec / 1000000;
}

static long long now_ms(void) { return clock_ms(CLOCK_MONOTONIC); }

/* Records the current time, unless this timestamp is already set. */
static void stamp(atomic_llong *moment) {
  long long none = 0;
  if (*moment == 0) atomic_compare_exchange_strong(moment, &none, clock_ms(CLOCK_REALTIME));
}

static void pause_ms(int ms) {
  struct timespec pause = {ms / 1000, ms % 1000 * 1000000L};
  nanosleep(&pause, 0);
}

static void end(int signal) {
  (void)signal;
  if (strcmp(conduct, "lingers") != 0) _exit(0);
  isEnding = true;
}

static int send_all(int client, const char *text, int length) {
  return send(client, text, length, MSG_NOSIGNAL) == length;
}

/* Serves a WebSocket, and returns 0 when it closes. The handshake response is hard-coded for the example key in
 * RFC 6455, which visitor-client.mjs always sends. */
static int converse(int client) {
  const char *head = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
                     "Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n\r\n";
  char heard[128], frame[128] = {(char)0x81};
  frame[1] = snprintf(frame + 2, sizeof frame - 2, "%.32s %s\n", version, host);
  int isOpen = send_all(client, head, strlen(head));
  while (isOpen) isOpen = recv(client, heard, sizeof heard, 0) > 0 && send_all(client, frame, 2 + frame[1]);
  return 0;
}

/* Reads the rest of a POST body, of which `known` bytes came with the headers. Returns 0 if the connection closed. */
static int skip_body(int client, const char *request, long known) {
  const char *name = "\r\ncontent-length:", *field = strcasestr(request, name);
  char part[2048];
  long left = field == 0 ? 0 : atol(field + strlen(name)) - known;
  for (ssize_t got; left > 0; left -= got)
    if ((got = recv(client, part, left < (long)sizeof part ? left : (long)sizeof part, 0)) <= 0) return 0;
  return 1;
}

/* Handles one request. Returns 0 if the connection has closed. */
static int answer(int client, const char *request) {
  char text[512], body[192];
  stamp(&askedMs);
  if (strncmp(request, "GET /socket", 11) == 0) return converse(client);
  int isSlow = strncmp(request, "GET /slow", 9) == 0;
  int isBad = refusesFromMs != 0 && now_ms() >= refusesFromMs;
  int isLast = isEnding || strcasestr(request, "connection: close") != 0;
  int length = snprintf(body, sizeof body, "%s %s\n", version, host);
  if (strncmp(request, "GET /times", 10) == 0) {
    stamp(&visitedMs);
    length = snprintf(body, sizeof body, "%s %s %lld %lld %lld\n", version, host, listenedMs, askedMs, visitedMs);
  }
  int size = snprintf(text, sizeof text, "HTTP/1.1 %s\r\nContent-Length: %d\r\nConnection: %s\r\n\r\n%s",
                      isBad ? "500 Broken" : "200 OK", length + (isSlow ? dots : 0), isLast ? "close" : "keep-alive", body);
  if (!send_all(client, text, size)) return 0;
  for (int i = 0; isSlow && i < dots; i++) {
    pause_ms(500);
    if (!send_all(client, ".", 1)) return 0;
  }
  return !isLast;
}

static void *serve(void *argument) {
  int client = (int)(intptr_t)argument;
  char request[2048];
  size_t length = 0;
  for (ssize_t got; (got = recv(client, request + length, sizeof request - 1 - length, 0)) > 0;) {
    request[length += got] = 0;
    const char *blank = strstr(request, "\r\n\r\n");
    if (blank == 0) continue;
    if (strncmp(request, "POST ", 5) == 0 && !skip_body(client, request, request + length - blank - 4)) break;
    length = 0;
    if (!answer(client, request)) break;
  }
  shutdown(client, SHUT_WR);
  close(client);
  connections--;
  return 0;
}

/* Exits once no client has been connected for a second. */
static void *linger(void *nothing) {
  int idleMs = 0;
  while (idleMs < 1000) {
    pause_ms(50);
    idleMs = isEnding && connections == 0 ? idleMs + 50 : 0;
  }
  _exit(0);
  return nothing;
}

static int check(void) {
  struct sockaddr_in self = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
  const char *request = "GET / HTTP/1.1\r\nConnection: close\r\n\r\n";
  char text[13] = "";
  int fd = socket(AF_INET, SOCK_STREAM, 0);
  if (connect(fd, (struct sockaddr *)&self, sizeof self) != 0 || !send_all(fd, request, strlen(request))) return 1;
  return recv(fd, text, 12, MSG_WAITALL) == 12 && strcmp(text, "HTTP/1.1 200") == 0 ? 0 : 1;
}

int main(int argc, char **argv) {
  if (argc < 2) return 2;
  version = argv[1];
  if (strcmp(version, "check") == 0) return check();
  if (argc > 2) conduct = argv[2];
  if (strcmp(conduct, "exits") == 0) {
    fprintf(stderr, "site %s: there is no configuration\n", version);
    return 1;
  }
  if (strcmp(conduct, "refuses") == 0) refusesFromMs = 1;
  if (strcmp(conduct, "turns") == 0) refusesFromMs = now_ms() + (argc > 3 ? atoi(argv[3]) : 0);
  gethostname(host, sizeof host - 1);
  signal(SIGTERM, end);
  int one = 1, server = socket(AF_INET, SOCK_STREAM, 0);
  struct sockaddr_in any = {.sin_family = AF_INET, .sin_port = htons(port)};
  setsockopt(server, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
  if (bind(server, (struct sockaddr *)&any, sizeof any) != 0 || listen(server, backlog) != 0) return 3;
  stamp(&listenedMs);
  pthread_t thread;
  pthread_attr_t small;
  pthread_attr_init(&small);
  pthread_attr_setstacksize(&small, 64 << 10);
  pthread_attr_setdetachstate(&small, PTHREAD_CREATE_DETACHED);
  pthread_create(&thread, &small, linger, 0);
  for (;;) {
    int client = accept(server, 0, 0);
    if (client < 0) continue;
    setsockopt(client, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    connections++;
    if (pthread_create(&thread, &small, serve, (void *)(intptr_t)client) == 0) continue;
    connections--;
    close(client);
  }
}
