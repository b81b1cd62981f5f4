// Diskserver serves the file system of a rig.Disk from memory, with FUSE.
//
//	diskserver NAME MOUNTPOINT BYTES
//
// It reads one command from each line of its standard input, and confirms it with an empty line.
// When that input ends, it unmounts the disk, so a test that dies leaves no mount behind. It is a
// process of its own because a process that dies inside of a call to its own file system never
// exits.
//
// The disk keeps only what POSIX promises. The sync of a file stores its content, and the sync of a
// directory stores its names. A power failure may keep or lose each other name, length and sector.
// There are no symbolic links, owners or extended attributes, and modes and times need no sync.
package main
