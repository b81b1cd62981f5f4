// Package budget divides the memory of a node among the guests that answer HTTP requests.
//
// A guest has a [Claim] to the memory that it can touch without asking:
//
//   - It begins with what the guests of its instance usually need.
//   - While it computes, it claims its whole linear memory, and asks before that grows.
//   - While it waits, it needs only the pages that it has written. These are measured when another
//     guest needs memory. Before the guest continues, it asks for the rest again.
//
// So the claims never exceed the budget, although the limits of the guests do. If all guests could
// grow until the memory is used up, none might finish. So guests that need much more than usual
// take turns, and a part of the memory stays free for them.
//
// Responses without an end could keep all other requests waiting. So some of them are ended
// if requests wait while such responses hold most of the memory. If they only need it when they
// wake, they let such a request go first. WebSockets count as such responses, and new ones are
// refused before others would have to end.
//
// Each claim is charged to the node's budget in package ram. The memory for all claims is what the
// other charges leave, and at most what instances haven't reserved.
package budget
