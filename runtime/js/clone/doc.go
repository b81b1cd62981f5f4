// Package clone has structuredClone for scripts. It is all TypeScript: other parts register their
// classes with the functions cloneable and transferable of index.ts.
//
//test:later
package clone
