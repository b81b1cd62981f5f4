// Package upload gets modules and directories from the user's machine into the cluster.
//
// A directory is packed into one [File], and is then treated like a module. Both are identified by
// their hash. [Ensure] sends a file only if the node lacks it, and [Push] always does. [Request]
// does all of this for the module and the files of new instances. [Pull] takes a module from an OCI
// registry, and [Publish] stores one there.
//
// The package starts no instances.
package upload
