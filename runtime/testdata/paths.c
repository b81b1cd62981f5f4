// Follows links before "..", and changes a directory while it reads it. It reports the first thing that
// would be different on Linux.
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define CHECK(what) \
	if (!(what)) return printf("line %d: %s (%s)\n", __LINE__, #what, strerror(errno)), fflush(stdout), 1

enum { FILES = 400 }; // more than one call of fd_readdir returns

static int create(const char *path, int size) {
	int fd = open(path, O_CREAT | O_WRONLY, 0600);
	return fd >= 0 && ftruncate(fd, size) == 0 && close(fd) == 0;
}

static int size_of(const char *path) {
	struct stat s;
	return stat(path, &s) == 0 ? s.st_size : -errno;
}

static const char *name_of(int n) {
	static char name[32];
	snprintf(name, sizeof name, "/tmp/d/%d", n);
	return name;
}

int main(void) {
	CHECK(mkdir("/tmp/a", 0700) == 0 && mkdir("/tmp/a/b", 0700) == 0 && symlink("a/b", "/tmp/link") == 0);
	CHECK(create("/tmp/file", 1) && create("/tmp/link/../file", 2) && size_of("/tmp/a/file") == 2);
	CHECK(size_of("/tmp/missing/../file") == -ENOENT && size_of("/tmp/file/../file") == -ENOTDIR);
	CHECK(chdir("/tmp/link") == 0 && size_of("../file") == 2 && unlink("../file") == 0 && size_of("/tmp/file") == 1);
	CHECK(size_of("/../../tmp/file") == 1 && size_of("/tmp/link/../../../../../etc/passwd") == -ENOENT);

	CHECK(mkdir("/tmp/d", 0700) == 0);
	for (int n = 0; n < FILES; n++) CHECK(create(name_of(n), 0));
	DIR *dir = opendir("/tmp/d");
	int visits[FILES] = {0}, all = 0;
	for (struct dirent *e; (e = readdir(dir)) != NULL;) {
		int n = atoi(e->d_name);
		if (e->d_name[0] == '.') continue;
		CHECK(++all < 10 * FILES);
		if (n < FILES) visits[n]++;
		CHECK(create("/tmp/next", 0) && rename("/tmp/next", name_of(n)) == 0);
		CHECK(create("/tmp/next", 0) && rename("/tmp/next", name_of(FILES - 1 - n % FILES)) == 0);
		CHECK(create(name_of(FILES + all), 0));
	}
	for (int n = 0; n < FILES; n++) CHECK(visits[n] == 1);
	int again = 0;
	for (rewinddir(dir); readdir(dir) != NULL;) again++;
	CHECK(again == 2 + FILES + all);
	return puts("done") < 0 || fflush(stdout);
}
