// Package ram keeps the budget for the memory of a node.
//
// Whoever holds memory for an app opens an [Account], and charges it before allocating:
//
//	table := budget.Open(ram.Use{App: app, For: ram.Work, Heap: true})
//	defer table.Close()
//	if err := table.Take(ctx, size); err != nil {
//		return err
//	}
//
// When memory is short, three things happen in this order:
//
//  1. Caches shrink: see [Budget.OnShortage].
//  2. [Account.Take] waits. The app that holds the least is served first.
//  3. The app that holds the most gets an [*Error]. Its own charges fail, and if a smaller app
//     waits, its largest accounts are ended: see [Use].
//
// Every wait has an end, so callers may hold memory while they wait for more. A nil budget has no
// limit, and opens nil accounts, whose methods do nothing.
//
// The package only counts. Package agent/budget decides when the guests of requests may begin and
// grow, and package node measures and limits Go's heap.
package ram
