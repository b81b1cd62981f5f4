// Package crashlog keeps the reports of a process's crashes, and tells which guests caused them.
//
// A guest can crash its node only through a defect in the compiler or in wasmatrix. If it does, the
// restarted node must not run it again and again. Goroutines have a label while they run a guest.
// Go writes that label into its report of a crash, where the next process finds it.
//
// A process that is killed writes no report, for example if its host runs out of memory. The leader
// limits how many nodes such a guest can end (controlplane/placement).
package crashlog
