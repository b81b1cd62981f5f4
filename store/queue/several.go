package queue

import (
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
)

// insertSeveral returns a statement that adds a job and its next ones in their order, or none if
// they exceed the quota. Each row has the id of the last one. So the answer to a repeated call says
// how many were added, also if it has only the first row.
func insertSeveral(q capability.QueueName, first capability.Job, quota Quota) capability.Statement {
	all := append([]capability.Job{first}, first.Next...)
	var fields []any
	room := quota.Bytes
	for _, j := range all {
		fields, room = append(fields, j.ID, delayOf(j), j.Data), room-int64(len(j.Data))
	}
	text := `WITH given(queue, room, jobs, last) AS (VALUES (?1, ?2, ?3, ?4))
INSERT INTO wasmatrix_jobs (id, queue, state, due, sent, data)
SELECT column1, ?1, 'waiting', ` + now + ` + column2, ` + now + `, coalesce(column3, x'')
FROM (VALUES ` + strings.Repeat(",(?,?,?)", len(all))[1:] + `)
WHERE (SELECT coalesce((SELECT bytes FROM wasmatrix_queues WHERE name = queue), 0) + jobs * ` + overhead + ` <= room FROM given)
ON CONFLICT DO UPDATE SET attempt = attempt RETURNING ?4`
	return statement(text, append([]any{q.Name, room, int64(len(all)), all[len(all)-1].ID}, fields...)...)
}
