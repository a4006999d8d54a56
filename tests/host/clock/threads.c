/* Answers each line with the time in nanoseconds, as a new thread reads it after a timed wait. */
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <time.h>

static void *read_clock(void *now) {
    sem_t never;
    sem_init(&never, 0, 0);
    clock_gettime(CLOCK_REALTIME, now);
    sem_timedwait(&never, now);
    clock_gettime(CLOCK_REALTIME, now);
    return NULL;
}

int main(void) {
    while (getchar() != EOF) {
        struct timespec now;
        pthread_t thread;
        pthread_create(&thread, NULL, read_clock, &now);
        pthread_join(thread, NULL);
        printf("%lld%09ld\n", (long long)now.tv_sec, now.tv_nsec);
        fflush(stdout);
    }
}
