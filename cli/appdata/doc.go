// Package appdata has the commands that restore, copy and delete all data of an app together.
//
// They say beforehand what will happen. The leader carries out restores and clones (package
// restorer), so these end even if the command doesn't.
package appdata
