// Package routing tells the nodes which instances serve which HTTP routes.
//
// [Table] derives the routes from the records of instances and the releases of apps. The [Router]
// of a term sends them to all nodes, and remembers whose hosts they were. [CheckClaims] keeps a
// route with the name that has it.
//
// Package ingress serves the requests.
//
//test:core
package routing
