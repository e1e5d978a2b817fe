/*
 * Usage: delay-line MILLISECONDS TAP...
 *
 * A learning switch between existing tap devices that delays every frame. It stands in for netem, which not every kernel has.
 */
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#define TAPS_MAX 8
#define FRAMES_MAX 16384

static struct frame { long long due_ms; int from, size; unsigned char data[1600]; } queue[FRAMES_MAX];
static struct pollfd taps[TAPS_MAX];
/* For the last two bytes of a MAC address, the index of its tap plus one. */
static unsigned char learned[65536];

static long long now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000LL + now.tv_nsec / 1000000;
}

static void forward(const struct frame *frame, int count) {
  const unsigned char *data = frame->data;
  learned[data[10] << 8 | data[11]] = frame->from + 1;
  int known = data[0] & 1 ? 0 : learned[data[4] << 8 | data[5]];
  for (int to = 0; to < count; to++) {
    if (to == frame->from || (known && known != to + 1)) continue;
    /* A tap that is down refuses the frame, like a cut cable. */
    if (write(taps[to].fd, data, frame->size) < 0) continue;
  }
}

int main(int argc, char **argv) {
  int delay_ms = atoi(argv[1]), count = argc - 2;
  unsigned head = 0, tail = 0;
  for (int i = 0; i < count; i++) {
    struct ifreq request = { .ifr_flags = IFF_TAP | IFF_NO_PI };
    strncpy(request.ifr_name, argv[i + 2], IFNAMSIZ - 1);
    taps[i] = (struct pollfd){ .fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK), .events = POLLIN };
    if (ioctl(taps[i].fd, TUNSETIFF, &request) < 0) return perror(argv[i + 2]), 1;
  }
  for (;;) {
    while (head != tail && queue[head % FRAMES_MAX].due_ms <= now_ms()) forward(&queue[head++ % FRAMES_MAX], count);
    long long wait_ms = head == tail ? 1000 : queue[head % FRAMES_MAX].due_ms - now_ms();
    poll(taps, count, wait_ms < 0 ? 0 : wait_ms);
    for (int i = 0; i < count; i++) {
      while (taps[i].revents & POLLIN && tail - head < FRAMES_MAX) {
        struct frame *frame = &queue[tail % FRAMES_MAX];
        if ((frame->size = read(taps[i].fd, frame->data, sizeof frame->data)) <= 0) break;
        frame->from = i;
        frame->due_ms = now_ms() + delay_ms;
        tail++;
      }
    }
  }
}
