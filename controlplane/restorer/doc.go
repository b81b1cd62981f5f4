// Package restorer restores, copies and deletes all data of an app together.
//
// That is the replicated databases and buckets with the name APP or APP.NAME, which include its
// volumes, and the databases that it has created and that no other app may use. A [Change] finds
// them, and has the leaders of the data work on each.
//
// [Run] takes a stored restore through its phases. Each step can be repeated, so the next leader
// goes on from what the metadata says. Two ordinary releases stop and start the app: a pause and a
// resume.
//
// Each attempt to change the data is stored first, and its calls name it. Nodes refuse the calls of
// other attempts, and let those in flight end before they serve the new one. So no late write
// reaches an app that runs again.
package restorer
