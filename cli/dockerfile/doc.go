// Package dockerfile finds out how a project's Dockerfile would start its program: with which
// command, variables, files and volumes.
//
// It traces the files of the last stage back to the project, through COPY and through the commands
// cp, mv, rm and mkdir. It follows an entrypoint script whose last command always runs. What it
// can't follow is in [Image.Notes]. [Command.Commands] reads other shell scripts in the same way.
//
// The package runs nothing, pulls no base image, and leaves compilers to its callers. Docker's own
// parser is part of BuildKit, whose dependencies are too many for this job.
package dockerfile
