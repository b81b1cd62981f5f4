// Uses files as programs do, and reports the first thing that goes wrong.
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define CHECK(what) \
	if (!(what)) return printf("line %d: %s (%s)\n", __LINE__, #what, strerror(errno)), 1
#define FAILS(code, what) CHECK((what) == -1 && errno == code)

static int count(const char *path, int delete) {
	DIR *dir = opendir(path);
	int n = 0;
	for (struct dirent *e; dir != NULL && (e = readdir(dir)) != NULL;) {
		char name[512];
		struct stat s;
		if (!strcmp(e->d_name, ".") || !strcmp(e->d_name, "..")) continue;
		snprintf(name, sizeof name, "%s/%s", path, e->d_name);
		if (lstat(name, &s) != 0 || s.st_ino != e->d_ino || delete && unlink(name) != 0) return -1;
		n++;
	}
	return dir == NULL || closedir(dir) != 0 ? -1 : n;
}

int main(void) {
	char b[100] = {0};
	struct stat s, t;
	int fd;

	// The packed files, which it may change.
	CHECK((fd = open("/data/greeting", O_RDWR)) > 2);
	CHECK(read(fd, b, 5) == 5 && !strcmp(b, "hello") && lseek(fd, 0, SEEK_CUR) == 5);
	CHECK(pwrite(fd, "J", 1, 0) == 1 && pread(fd, b, 5, 0) == 5 && !strcmp(b, "Jello"));
	CHECK(lseek(fd, -1, SEEK_END) == 5 && write(fd, "!!", 2) == 2 && fstat(fd, &s) == 0 && s.st_size == 7);
	CHECK(stat("/data/link", &t) == 0 && s.st_ino == t.st_ino && lstat("/data/link", &t) == 0 && S_ISLNK(t.st_mode));
	FAILS(ENOENT, open("/data/outside", O_RDONLY));
	CHECK(access("/etc/passwd", F_OK) == -1);

	// A file that is open stays usable without a name.
	CHECK(unlink("/data/greeting") == 0 && pread(fd, b, 7, 0) == 7 && !strcmp(b, "Jello!!") && close(fd) == 0);
	FAILS(ENOENT, stat("/data/greeting", &s));
	FAILS(EBADF, close(fd));

	// Appending, truncating and holes.
	CHECK((fd = open("/tmp/a", O_CREAT | O_EXCL | O_RDWR | O_APPEND, 0600)) > 2);
	FAILS(EEXIST, open("/tmp/a", O_CREAT | O_EXCL | O_RDWR, 0600));
	CHECK(write(fd, "ab", 2) == 2 && lseek(fd, 0, SEEK_SET) == 0 && write(fd, "cd", 2) == 2 && pread(fd, b, 9, 0) == 4);
	CHECK(ftruncate(fd, 100000) == 0 && pread(fd, b, 9, 99998) == 2 && b[0] == 0 && ftruncate(fd, 1) == 0 && close(fd) == 0);
	CHECK((fd = open("/tmp/a", O_RDONLY)) > 2 && fstat(fd, &s) == 0 && s.st_size == 1);
	FAILS(EBADF, write(fd, "x", 1));
	CHECK(close(fd) == 0);

	// Directories.
	CHECK(mkdir("/tmp/d", 0700) == 0 && chdir("/tmp/d") == 0);
	for (int n = 0; n < 500; n++) {
		snprintf(b, sizeof b, "a file with a rather long name, number %d", n);
		CHECK((fd = open(b, O_CREAT | O_WRONLY, 0600)) > 2 && close(fd) == 0);
	}
	FAILS(ENOTEMPTY, rmdir("/tmp/d"));
	FAILS(EISDIR, unlink("/tmp/d"));
	CHECK(rename("/tmp/d", "/tmp/e") == 0 && count("/tmp/e", 0) == 500);
	CHECK(count("/tmp/e", 1) == 500 && count("/tmp/e", 0) == 0 && rmdir("/tmp/e") == 0); // deletes while it reads
	FAILS(ENOTDIR, open("/tmp/a/b", O_RDONLY));
	CHECK(symlink("a", "/tmp/l") == 0 && readlink("/tmp/l", b, sizeof b) == 1 && b[0] == 'a');
	CHECK(link("/tmp/a", "/tmp/b") == 0 && stat("/tmp/b", &s) == 0 && s.st_nlink == 2);

	// SQLite 3.50 traps if its new temporary file is empty. Later, it needs the true size.
	CHECK((fd = open("/tmp/etilqs_1", O_CREAT | O_EXCL | O_RDWR, 0600)) > 2 && fstat(fd, &s) == 0 && s.st_size == 1);
	CHECK(unlink("/tmp/etilqs_1") == 0 && fstat(fd, &s) == 0 && s.st_size == 0 && close(fd) == 0);

	// The limit.
	static char much[1 << 20];
	CHECK((fd = open("/tmp/full", O_CREAT | O_WRONLY, 0600)) > 2);
	for (int n = 0; write(fd, much, sizeof much) > 0; n++) CHECK(n < 8);
	CHECK(errno == ENOSPC && unlink("/tmp/full") == 0 && close(fd) == 0);
	CHECK((fd = open("/tmp/full", O_CREAT | O_WRONLY, 0600)) > 2 && write(fd, much, sizeof much) == sizeof much);
	puts("done");
}
