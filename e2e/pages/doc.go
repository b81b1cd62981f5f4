// Package pages runs the commands in the documentation and compares their output.
//
// The console blocks of a page form a session. A prompt may name the host for the following
// commands. The lines below a command must appear in its output in the same order, where "…" stands
// for anything. Commands that don't exit, such as `wasmatrix agent` or `logs -f`, run until they
// have printed these lines. Agents then keep running in the background, until the page starts the
// agent of the host again.
//
// One cluster serves many pages. tours lists them in their order, and elsewhere the commands that
// can't run here. Other tests run the pages of the guide, with [Follow].
//
// Each host is a set of Linux namespaces with its own address, name, processes and empty /var/lib,
// like a fresh machine with only Go and the binary. This needs root.
//
//test:long
package pages
