// Package dockerfile works out the image that a project's Dockerfile describes: its files and where
// each comes from, the steps that build them, and its command, variables and working directory. A
// service of package compose adds what `docker compose up` would add.
//
// Shell scripts run in an interpreter that has no real programs and no real files. Its files are
// the image's list, which commands such as cp and mkdir change. Other programs are recorded, and
// are assumed to succeed with an [Unknown] output. That applies to RUN, to the recipes of make, to
// entrypoints and to health checks. What the package can't follow is in [Image.Notes].
//
// The package pulls no base image, and leaves compilers to its callers. Docker's own parser is part
// of BuildKit, whose module requires a version of bbolt that go.mod avoids.
package dockerfile
