// Package files provides the file system of a guest: packed directories under a private layer that
// the guest may change, as in a container.
//
// An [Image] is a packed directory. All instances on a node share its index, and read its content
// from the module store. An [FS] belongs to one guest. It records what the guest changed, and keeps
// written data in one unlinked temporary file: memory is what a node has least of, and the page
// cache makes small files as fast as memory. Everything that a guest creates counts towards its
// limit. A process keeps its changes in a [Volume] instead, if it has one.
//
// Names are looked up in these structures and never passed to the operating system. So no path of
// the host is reachable, whatever a guest does with links and "..". WASI preview 1 and 0.2 are thin
// layers over [File], which represents an open file or directory.
//
// FS and File divide each operation among these parts, each of which uses only earlier ones:
//
//   - [tree] has the names and nodes in memory, and resolves paths.
//   - [storage] puts changes into the volume, or into the [scratch] file.
//   - [overlay] merges shipped files with the volume, and copies them into it before they change.
//     Its [records] say which ones were changed.
//   - [sqliteFiles] shows replicated databases as files, and knows a guest's own SQLite.
//   - [updater] replaces unchanged copies with the files of a new release. It is the one exception:
//     sqliteFiles calls it through a function before it opens a database.
//
// The parts share the nodes, the [quota] and the [hooks]. Only storage, records and the [index] of
// the volume's names change its files.
//
// The copies of a process each have an FS, and one [Shared]. That has the index, the locks of
// files, and the one lock that a guest holds for an operation. mirror.go keeps their trees in step.
package files
