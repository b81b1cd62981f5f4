// Package clocktest lets tests give a node a wrong clock. It changes what the other nodes tell, and
// not what [time.Now] returns.
package clocktest
