// Package names gives the modules of a process the remaining exports of Node.js 20 and 22.
//
// Packages read many names while they load, and call few of them. So each name exists, and either
// works or throws when it is called. Packages also choose a feature because its function exists.
// Such a function must work, or else be undefined. gaps.ts lists the names that don't work.
//
// Handlers load none of this, because code takes memory in each snapshot even if it never runs.
//
//test:later
package names
