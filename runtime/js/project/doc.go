// Package project loads the modules of a process from its files, by the rules of Node.js.
//
// The engine compiles a file when the program first asks for it, so other files take no memory.
// CommonJS runs as it is. The command line translates ECMAScript modules, TypeScript and import(),
// and deploys the results beside the project: see builder/jsbuild/translate.go. Nodes never run the
// translator on a guest's files, because nothing limits its memory and its stack.
package project
