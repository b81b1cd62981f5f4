package web

import (
	"maps"
	"strings"

	g "maragu.dev/gomponents"
)

// sentences has what follows the name in each type of event. A bar separates clauses, and a clause
// is left out if the event lacks its {detail}.
var sentences = map[string]string{ //nolint:gosec // it names tokens and secrets, but has none
	"instance.started":         "started",
	"instance.stopped":         "stopped| with exit code {exit_code}| (reason: {reason})",
	"instance.crashed":         "crashed| with code {exit_code}| after {restarts} restarts|, and restarts in {backoff}|: {error}",
	"instance.restarted":       "runs again| (restart {restarts})",
	"instance.run_failed":      "failed in its run| of {due_at}| with exit code {exit_code}|: {error}",
	"instance.run_skipped":     "skipped its run| of {due_at}|: {reason}",
	"instance.secrets_renewed": "got the new value of a secret",
	"instance.secrets_failed":  "failed with the new value of a secret, and keeps the old one|: {error}",
	"instance.alarm_failed":    "gave up an alarm| of the object {object}",
	"instance.relocated":       "moved| from {from}| to {to}|: {reason}",
	"instance.evicted":         "was stopped to make room|: {reason}",
	"instance.lost":            "was lost|: {reason}",
	"app.deployed":             "was deployed| by {by}|, as release {release}",
	"app.removed":              "was removed| by {by}|, in release {release}",
	"app.restarted":            "was restarted| by {by}|, in release {release}",
	"app.paused":               "was stopped for a restore| by {by}|, in release {release}",
	"app.resumed":              "was started after a restore| by {by}|, in release {release}",
	"app.repaired":             "got the instances of a lost host back|, in release {release}| by {by}",
	"app.failed":               "failed to change| to release {release}| by {by}|, in {component}|: {error}",
	"app.task_failed":          "has a failed task|, {component}|, in release {release}|: {error}",
	"app.maintenance_began":    "went into maintenance",
	"app.maintenance_ended":    "came out of maintenance",
	"certificate.obtained":     "got a certificate|, which expires at {expires_at}| (renewal: {renewal})",
	"certificate.failed":       "got no certificate| ({reason})|, and tries again at {retry_at}|: {error}",
	"node.joined":              "joined the cluster| at {rpc_addr}",
	"node.left":                "left the cluster",
	"node.lost":                "was lost, so its instances move",
	"node.unreachable":         "can't be reached, and its instances stay|: {reason}",
	"node.revoked":             "was revoked| by {by}",
	"node.removed":             "was removed from the cluster",
	"leader.elected":           "became the leader",
	"leader.lost":              "reports that the cluster has no leader|: {reason}",
	"problem.began":            "has a problem| ({level})|: {text}",
	"problem.ended":            "is rid of a problem| ({level})|: {text}",
	"capability.granted":       "was granted| {permissions}| of {capability_id}",
	"capability.revoked":       "lost| {permissions} of| the capability {capability_id}",
	"capability.denied":        "was denied a call| of {operation}| in {capability_id}|: {error}",
	"auth.denied":              "refused a call| of {method}| by {caller}| from {addr}|, and {not_told} before it|: {error}",
	"token.created":            "got a token| with the role {role}| from {by}",
	"token.revoked":            "had a token revoked| by {by}",
	"backup.started":           "began a backup| to {url}",
	"backup.stopped":           "ended the backup| to {url}",
	"backup.lost":              "lost the restore points of the backup| from {from}| to {to}",
	"backup.moved":             "moved the backup| from {from}| to {to}",
	"blobs.moving":             "began to move the contents of blobs| to {to}",
	"secret.set":               "got a new value| (the earlier one was restored: {taken_back})",
	"secret.removed":           "was removed",
	"data.damaged":             "found damage| in {part}| of the {group}|: {reason}",
	"data.healed":              "repaired damage| in {part}| of the {group}|: {reason}",
	"data.lost":                "found no good copy| of {part}| of the {group}|: {reason}",
	"provider.started":         "started| as a provider of {provider_type}",
	"provider.stopped":         "stopped| as a provider of {provider_type}",
}

// sentenceOf says what has happened to the subject of an event. Details for which it has no words
// follow as they are.
func sentenceOf(e happening) g.Node {
	rest := maps.Clone(e.Details)
	if strings.HasPrefix(e.Type, "problem.") { // the text names it
		delete(rest, "subject")
	}
	var all g.Group
	for clause := range strings.SplitSeq(sentences[e.Type], "|") {
		before, name, hasDetail := strings.Cut(clause, "{")
		name, after, _ := strings.Cut(name, "}")
		if !hasDetail || rest[name] != "" {
			all = append(all, mix(before, g.If(hasDetail, foreign(rest[name])), after))
		}
		delete(rest, name)
	}
	return append(all, g.Map(pairs(rest), func(text string) g.Node { return mix(" ", classed("detail", foreign(text))) }))
}
