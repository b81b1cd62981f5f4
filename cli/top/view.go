package top

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/view"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	bold    = "\x1b[1m"
	reverse = "\x1b[7m"
)

// topRows holds the number of rows in each section, without headings.
type topRows struct{ nodes, instances, events int }

// topFixed is the number of other lines: two for the cluster, one heading for nodes, two for
// instances, one for events, and the key bar.
const topFixed = 2 + 1 + 2 + 1 + 1

// rows divides the screen. Nodes and events get at most a quarter each, and instances get the rest.
func (m *model) rows() topRows {
	quarter := max((m.height-topFixed)/4, 1)
	nodes := min(max(len(m.members), 1), quarter)
	return topRows{nodes: nodes, events: quarter, instances: max(m.height-topFixed-nodes-quarter, 1)}
}

// View renders the screen.
func (m *model) View() tea.View {
	lines := m.clusterLines()
	switch {
	case m.help:
		lines = append(lines, topHelp()...)
	case m.detail != nil:
		lines = append(lines, m.detailLines(m.height-len(lines)-1)...)
	default:
		lines = append(lines, m.nodeLines()...)
		lines = append(lines, m.instanceLines()...)
		lines = append(lines, m.eventLines()...)
	}
	lines = lines[:min(len(lines), max(m.height-1, 0))]
	for len(lines) < m.height-1 {
		lines = append(lines, "")
	}
	lines = append(lines, m.keys())
	for n, line := range lines {
		lines[n] = ansi.Truncate(line, m.width, "")
	}
	view := tea.NewView(strings.Join(lines, "\n"))
	view.AltScreen = true
	view.WindowTitle = "wasmatrix top " + m.addr
	return view
}

func (m *model) screen(to *bytes.Buffer) output.Screen {
	return output.Screen{Writer: to, Width: m.width, Color: m.color}
}

func (m *model) paint(color, text string) string { return m.screen(nil).Paint(color, text) }

// title formats the heading of a section.
func (m *model) title(text string) string { return m.paint(bold, text) }

func (m *model) clusterLines() []string {
	line := "wasmatrix"
	if s := m.status; s != nil {
		line = fmt.Sprintf("cluster %.8s  leader %s  term %d  voters %s",
			output.Clean(s.ClusterID), output.Clean(cmp.Or(s.Leader.Name, "none")), s.Term, output.Clean(strings.Join(s.Voters, ", ")))
	}
	clock := ""
	if !m.now.IsZero() {
		clock = m.now.Local().Format(time.TimeOnly)
	}
	if left := m.width - len(clock) - len(output.Gap); clock != "" && left > 0 {
		line = output.Pad(output.Shorten(line, left), left) + output.Gap + clock
	}
	return []string{m.title(line), m.headline()}
}

// headline returns the most important problem, or a summary of the cluster if there is none.
func (m *model) headline() string {
	s := m.status
	switch {
	case rpc.CodeOf(m.err) == rpc.NoLeader:
		return m.paint(output.Red, "no leader "+m.since()+noLeaderHint)
	case m.err != nil:
		message := fmt.Sprintf("incomplete data from %s %s, retrying: %s", m.addr, m.since(), rpc.FromError(m.err).Message)
		return m.paint(output.Red, output.Clean(message))
	case s == nil:
		return "connecting to " + m.addr
	case s.Leader.Name == "":
		return m.paint(output.Red, "no leader"+noLeaderHint)
	case s.Recovering && len(s.MissingNodes) > 0:
		return m.paint(output.Yellow, "recovering: waiting for "+output.Clean(strings.Join(s.MissingNodes, ", ")))
	case s.Recovering:
		return m.paint(output.Yellow, "recovering: the new leader is asking all nodes for their instances")
	case !m.leaderChangedAt.IsZero() && m.now.Sub(m.leaderChangedAt) < topNews:
		return m.paint(output.Yellow, output.Clean(fmt.Sprintf("%s took over leadership from %s", s.Leader.Name, m.formerLeader)))
	default:
		return m.summary()
	}
}

const noLeaderHint = ": instances keep running, but commands must wait"

// since describes for how long there has been no complete snapshot.
func (m *model) since() string {
	if m.completeAt.IsZero() {
		return "since the start"
	}
	return "for " + output.Age(&m.completeAt, m.now)
}

func (m *model) summary() string {
	var words []string
	for _, state := range api.Statuses() {
		if n := m.status.Instances[state]; n > 0 {
			words = append(words, m.paint(output.StateColor(state), fmt.Sprintf("%d %s", n, state)))
		}
	}
	if words == nil {
		words = []string{"none"}
	}
	nodes := fmt.Sprintf("nodes: %d alive", m.status.Members.Alive)
	if n := m.status.Members.Dead; n > 0 {
		nodes += ", " + m.paint(output.Red, fmt.Sprintf("%d dead", n))
	}
	return nodes + "   instances: " + strings.Join(words, ", ")
}

// renderTable renders a table and highlights a row; -1 highlights none.
func (m *model) renderTable(chosen int, draw func(io.Writer) error) []string {
	var out bytes.Buffer
	if err := draw(m.screen(&out)); err != nil { // writing to a buffer can't fail
		return []string{err.Error()}
	}
	lines := strings.Split(strings.TrimSuffix(out.String(), "\n"), "\n")
	lines[0] = m.title(lines[0])
	if n := chosen + 1; chosen >= 0 && n < len(lines) {
		lines[n] = reverse + output.Pad(ansi.Strip(lines[n]), m.width) + output.Plain
	}
	return lines
}

func (m *model) nodeLines() []string {
	members := slices.Clone(m.members)
	// Unhealthy nodes come first, so that they are visible in large clusters.
	slices.SortStableFunc(members, func(a, b api.Member) int { return urgency(b) - urgency(a) })
	most := m.rows().nodes
	left := 0
	if len(members) > most {
		left = len(members) - most + 1
		members = members[:most-1]
	}
	lines := m.renderTable(-1, func(w io.Writer) error { return view.LoadTable(w, members) })
	if left > 0 {
		lines = append(lines, fmt.Sprintf("… and %d more", left))
	}
	return fill(lines, most+1)
}

func urgency(m api.Member) int {
	switch m.State {
	case "alive":
		return 0
	case "left":
		return -1
	default:
		return 1
	}
}

func (m *model) instanceLines() []string {
	rows := m.rows().instances
	what := "INSTANCES"
	if m.all {
		what += " including ended"
	}
	if n := min(len(m.list.Instances), rows); n > 0 {
		what += fmt.Sprintf("  %d-%d of %d", m.offset+1, m.offset+n, m.list.Total)
	}
	what += "  sorted by " + api.Sorts()[m.sort]
	if m.descending {
		what += ", reversed"
	}
	if m.filter != "" {
		what += fmt.Sprintf("  matching %q", output.Clean(m.filter))
	}
	lines := []string{m.title(what)}
	if len(m.list.Instances) == 0 {
		return fill(append(lines, m.emptyMessage()), rows+2)
	}
	instances := m.list.Instances[:min(len(m.list.Instances), rows)]
	draw := func(w io.Writer) error { return view.InstanceTable(w, api.FromInstances(instances), m.now) }
	return fill(append(lines, m.renderTable(m.cursor, draw)...), rows+2)
}

func (m *model) emptyMessage() string {
	switch {
	case m.completeAt.IsZero():
		return ""
	case m.filter != "":
		return "no matches; press Esc to clear the filter"
	case m.all:
		return "no instances; start one with `wasmatrix run MODULE`"
	default:
		return "no live instances; press a to include ended ones"
	}
}

func (m *model) eventLines() []string {
	rows := m.rows().events
	what := "EVENTS"
	if r := m.rates; r != nil {
		what += fmt.Sprintf("  starts %s/s  crashes %s/s  calls %s/s",
			output.Rate(r.StartsPerSecond), output.Rate(r.CrashesPerSecond), output.Rate(r.Calls.CallsPerSecond))
		if r.Calls.LatencyP99Seconds != nil {
			what += ", p99 " + output.Seconds(r.Calls.LatencyP99Seconds)
		}
	}
	lines := []string{m.title(what)}
	events := lastOf(m.events, rows)
	for n := len(events) - 1; n >= 0; n-- {
		e := events[n]
		at := ""
		if e.Time != nil {
			at = e.Time.Local().Format(time.TimeOnly)
		}
		details := maps.Clone(e.Details)
		delete(details, "correlation_id") // too long for the line
		subject := e.Name
		if e.InstanceID != "" {
			subject = fmt.Sprintf("%s %.13s", e.Name, e.InstanceID)
		}
		kind := m.paint(view.EventColor(e.Type), output.Pad(output.Clean(e.Type), 20))
		lines = append(lines, fmt.Sprintf("%8s  %s  %s  %s", at, kind, output.Clean(subject), output.Clean(output.Pairs(details))))
	}
	return fill(lines, rows+1)
}

// fill truncates or pads a section to a height.
func fill(lines []string, height int) []string {
	lines = lines[:min(len(lines), height)]
	for len(lines) < height {
		lines = append(lines, "")
	}
	return lines
}

// detailLines returns the details view: the state of one instance, and the end of its output.
func (m *model) detailLines(height int) []string {
	d := m.detail
	lines := []string{m.title("INSTANCE " + d.id)}
	if d.instance != nil {
		i := *d.instance
		var out bytes.Buffer
		if err := output.Fields(m.screen(&out), slices.Concat([]output.Field{
			{Name: "name", Value: i.Name},
			{Name: "status", Value: i.Status},
			{Name: "node", Value: i.NodeName},
			{Name: "module", Value: i.ModuleHash},
			{Name: "arguments", Value: output.Quoted(i.Args)},
			{Name: "memory limit", Value: output.Size(i.MemoryLimitBytes)},
			{Name: "cpu", Value: view.CPUWords(i)},
		}, view.UsageFields(i), []output.Field{
			{Name: "capabilities", Value: view.GrantWords(i.Capabilities)},
			{Name: "restart policy", Value: view.Policy(i.RestartPolicy)},
			{Name: "restarts", Value: fmt.Sprintf("%d, generation %d", i.Restarts, i.Generation)},
			{Name: "started", Value: output.Moment(i.StartedAt)},
			{Name: "finished", Value: output.Moment(i.FinishedAt)},
			{Name: "last exit", Value: view.LastWord(i)},
		})); err != nil { // writing to a buffer can't fail
			return []string{err.Error()}
		}
		lines = append(lines, strings.Split(strings.TrimSuffix(out.String(), "\n"), "\n")...)
	}
	if d.err != nil {
		lines = append(lines, m.paint(output.Red, output.Clean(rpc.FromError(d.err).Message)))
	}
	for n, line := range lines {
		lines[n] = ansi.Truncate(line, m.width, "…")
	}
	lines = append(lines, "", m.title("OUTPUT"))
	for _, line := range lastOf(d.lines, max(height-len(lines), 0)) {
		lines = append(lines, output.Shorten(output.Clean(line), m.width))
	}
	return lines
}

func (m *model) keys() string {
	switch {
	case m.help:
		return "press any key to go back"
	case m.typing:
		return "filter: " + output.Clean(m.filter) + "▏  Enter apply  Esc clear"
	case m.detail != nil:
		return "Esc back   ? help   q quit"
	default:
		return "↑↓ select  Enter details  / filter  s sort  r reverse  a all  ? help  q quit"
	}
}

func topHelp() []string {
	return strings.Split(`
  Up, Down, k, j      select an instance
  PgUp, PgDn, Space   move by a page
  Home, End, g, G     go to the first or last instance
  Enter               show details and output
  /                   filter by id, name, module, node or error
  Esc                 clear the filter; go back
  s                   change the sort column
  r                   reverse the order
  a                   include or hide instances that have ended
  q, Ctrl-C           quit

  This view is read-only and refreshes every second. Events and output appear
  immediately. For commands that change the cluster, see `+"`wasmatrix --help`"+`.`, "\n")
}
