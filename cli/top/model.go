package top

import (
	"slices"
	"time"
	"unicode"

	tea "charm.land/bubbletea/v2"

	"github.com/wasmatrix/wasmatrix/api"
)

// model holds the data of the live view and the user's selection. Update changes it, and View in
// view.go renders it. Neither does any I/O: Update returns commands of the feed for that.
type model struct {
	feed  *feed
	addr  string
	color bool

	width, height int
	now           time.Time

	// The latest data from the cluster.
	status  *api.Status
	members []api.Member
	rates   *api.Sample
	list    api.List
	events  []api.Event // oldest first

	asked      bool      // a snapshot was requested and hasn't arrived
	err        error     // why the last snapshot is incomplete
	completeAt time.Time // time of the last complete snapshot

	leader          string // the last known leader
	formerLeader    string // the leader before that
	leaderChangedAt time.Time

	// The user's selection.
	filter      string
	typing      bool // the user is editing the filter
	sort        int  // index in api.Sorts
	descending  bool
	all         bool   // include instances that have ended
	offset      int    // index of the first visible instance
	cursor      int    // row of the selected instance
	chosen      string // id of the selected instance; empty until the next snapshot has it
	openPending bool   // open the selected instance as soon as its id is known
	help        bool
	detail      *detail
}

// detail is the state of the details view, which shows one instance.
type detail struct {
	id       string
	instance *api.Instance
	err      error
	lines    []string
	stop     func() // stops following the output; nil until that has started
}

const (
	topEvery  = time.Second      // interval between snapshots
	topEvents = 200              // number of events to keep, more than any screen shows
	topLines  = 500              // number of output lines to keep
	topNews   = 15 * time.Second // how long to show a change of leader
)

func newModel(feed *feed, addr string, color bool) *model {
	return &model{
		feed: feed, addr: addr, color: color, width: 80, height: 24,
		sort: slices.Index(api.Sorts(), "created"),
	}
}

// topTick is sent every topEvery.
type topTick time.Time

// topFollowing is sent when the feed starts to follow the output of an instance.
type topFollowing struct {
	id   string
	stop func()
}

func tick() tea.Cmd { return tea.Tick(topEvery, func(t time.Time) tea.Msg { return topTick(t) }) }

// Init requests the first snapshot.
func (m *model) Init() tea.Cmd { return tea.Batch(tick(), m.ask()) }

// Update handles input from the user and data from the feed.
func (m *model) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case tea.WindowSizeMsg:
		m.width, m.height = msg.Width, msg.Height
		return m, tea.Batch(m.move(0), m.ask())
	case topTick:
		m.now = time.Time(msg)
		cmds := []tea.Cmd{tick(), m.ask()}
		if m.detail != nil {
			cmds = append(cmds, m.feed.look(m.detail.id))
		}
		return m, tea.Batch(cmds...)
	case snapshot:
		return m, m.take(msg)
	case topEvent:
		m.events = lastOf(append(m.events, msg.event), topEvents)
	case topInstance:
		if m.looksAt(msg.id) {
			m.detail.err = msg.err
			if msg.instance != nil {
				m.detail.instance = msg.instance
			}
		}
	case topLog:
		if m.looksAt(msg.id) {
			m.detail.lines = lastOf(append(m.detail.lines, msg.line), topLines)
		}
	case topFollowing:
		if !m.looksAt(msg.id) {
			msg.stop()
		} else {
			m.detail.stop = msg.stop
		}
	case tea.KeyPressMsg:
		return m, m.key(msg)
	}
	return m, nil
}

func (m *model) looksAt(id string) bool { return m.detail != nil && m.detail.id == id }

func lastOf[T any](all []T, most int) []T { return all[max(len(all)-most, 0):] }

// ask requests a snapshot, unless a request is in flight. If the selection changes in the meantime,
// take asks again.
func (m *model) ask() tea.Cmd {
	if m.asked {
		return nil
	}
	m.asked = true
	return m.feed.snapshot(m.query())
}

func (m *model) query() query {
	sort, _ := api.SortNamed(api.Sorts()[m.sort])
	return query{filter: m.filter, sort: sort, descending: m.descending, all: m.all, offset: m.offset, limit: max(m.height, 1)}
}

// take applies a snapshot. Missing parts keep their old values.
func (m *model) take(s snapshot) tea.Cmd {
	m.asked = false
	m.now, m.err = s.at, s.err
	if s.err == nil {
		m.completeAt = s.at
	}
	if s.status != nil {
		m.takeStatus(s.status)
	}
	if s.members != nil {
		m.members = s.members
	}
	m.rates = s.rates
	switch {
	case s.query != m.query():
		return m.ask() // the selection has changed since the request
	case s.list == nil:
		return nil
	}
	m.list = *s.list
	if n := m.indexOf(m.chosen); n >= 0 {
		m.cursor = n
	}
	moved := m.move(0)
	if m.openPending && m.chosen != "" {
		m.openPending = false
		return tea.Batch(moved, m.lookAt(m.chosen))
	}
	return moved
}

func (m *model) takeStatus(s *api.Status) {
	m.status = s
	if now := s.Leader.Name; now != "" && now != m.leader {
		if m.leader != "" {
			m.formerLeader, m.leaderChangedAt = m.leader, m.now
		}
		m.leader = now
	}
}

// indexOf returns the row of an instance, or -1.
func (m *model) indexOf(id string) int {
	for n, i := range m.list.Instances {
		if i.GetInstanceId() == id {
			return n
		}
	}
	return -1
}

// move moves the cursor, and scrolls if necessary.
func (m *model) move(by int) tea.Cmd {
	rows := m.rows().instances
	target := max(min(m.offset+m.cursor+by, m.list.Total-1), 0)
	offset := m.offset
	switch {
	case target < offset:
		offset = target
	case target >= offset+rows:
		offset = target - rows + 1
	case offset > 0 && offset+rows > m.list.Total:
		offset = max(m.list.Total-rows, 0)
	}
	shifted := offset != m.offset
	m.offset, m.cursor, m.chosen = offset, target-offset, ""
	if shifted {
		return m.ask() // the snapshot will have the id of the selected instance
	}
	if m.cursor < len(m.list.Instances) {
		m.chosen = m.list.Instances[m.cursor].GetInstanceId()
	}
	return nil
}

// key handles a key press.
func (m *model) key(k tea.KeyPressMsg) tea.Cmd {
	word := k.String()
	switch {
	case word == "ctrl+c":
		return m.quit()
	case m.help:
		m.help = false
		return nil
	case m.typing:
		return m.typeFilter(k)
	case word == "q":
		return m.quit()
	case word == "?":
		m.help = true
		return nil
	case m.detail != nil:
		if word == "esc" || word == "enter" || word == "backspace" || word == "left" || word == "h" {
			m.leave()
		}
		return nil
	}
	page := m.rows().instances
	m.openPending = false
	switch word {
	case "up", "k":
		return m.move(-1)
	case "down", "j":
		return m.move(1)
	case "pgup", "ctrl+b":
		return m.move(-page)
	case "pgdown", "ctrl+f", "space":
		return m.move(page)
	case "home", "g":
		return m.move(-m.list.Total)
	case "end", "G":
		return m.move(m.list.Total)
	case "s":
		m.sort = (m.sort + 1) % len(api.Sorts())
		return m.fromTheTop()
	case "r":
		m.descending = !m.descending
		return m.fromTheTop()
	case "a":
		m.all = !m.all
		return m.fromTheTop()
	case "/":
		m.typing = true
	case "esc":
		m.filter = ""
		return m.fromTheTop()
	case "enter", "right", "l":
		m.openPending = m.chosen == ""
		return m.lookAt(m.chosen)
	}
	return nil
}

func (m *model) fromTheTop() tea.Cmd {
	m.offset, m.cursor, m.chosen = 0, 0, ""
	return m.ask()
}

func (m *model) typeFilter(k tea.KeyPressMsg) tea.Cmd {
	switch word := k.String(); {
	case word == "enter":
		m.typing = false
		return nil
	case word == "esc":
		m.typing, m.filter = false, ""
	case word == "backspace":
		if m.filter == "" {
			m.typing = false
			return nil
		}
		letters := []rune(m.filter)
		m.filter = string(letters[:len(letters)-1])
	case word == "ctrl+u":
		m.filter = ""
	case k.Text != "" && !slices.ContainsFunc([]rune(k.Text), unicode.IsControl):
		m.filter += k.Text
	default:
		return nil
	}
	return m.fromTheTop()
}

// lookAt opens the details view for an instance.
func (m *model) lookAt(id string) tea.Cmd {
	if id == "" {
		return nil
	}
	m.detail = &detail{id: id}
	if n := m.indexOf(id); n >= 0 {
		shape := api.FromInstance(m.list.Instances[n])
		m.detail.instance = &shape
	}
	feed := m.feed
	return tea.Batch(feed.look(id), func() tea.Msg { return topFollowing{id, feed.logs(id)} })
}

func (m *model) leave() {
	if m.detail != nil && m.detail.stop != nil {
		m.detail.stop()
	}
	m.detail = nil
}

func (m *model) quit() tea.Cmd {
	m.leave()
	return tea.Quit
}
