package external

import (
	"crypto/rand"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
)

// pooler keeps guests apart if there is a pooler between node and server. That may give each
// transaction another session of the server, and doesn't tell whether it does.
//
// So each transaction leaves a random mark in its session. If the guest's next one doesn't find
// that mark, it resets the session first. A transaction of the node holds the session meanwhile,
// and is committed in one batch with the guest's statement.
type pooler struct {
	mark     string // of the guest's last transaction; empty before its first
	hasState bool   // the guest relies on its session, as far as its statements show
}

const markSetting = "wasmatrix.session"

var (
	keepsState = regexp.MustCompile(`(?i)(^|;)\s*(PREPARE|LISTEN)\s|\bWITH\s+HOLD\b|\bTEMP(ORARY)?\s+(TABLE|VIEW|SEQUENCE)\b|` +
		`\bpg_(try_)?advisory_lock`)
	erasesMark = regexp.MustCompile(`(?i)^\s*(RESET|DISCARD)\s+ALL[\s;]*$`)

	errOtherSession = capability.Errorf(capability.Unavailable,
		"a pooler has given the connection another session before the statement; its settings, locks and temporary tables are lost: "+
			"use SET LOCAL in a transaction, or connect the provider directly or with pool_mode = session")
)

// claim begins a transaction on a session that has nothing of other guests, and returns its new
// mark.
func (p *postgres) claim() (string, error) {
	mark, hold := rand.Text(), steps("BEGIN ISOLATION LEVEL READ COMMITTED")
	leave := setting(markSetting, mark)
	if p.pooler.mark != "" {
		found, err := p.do(append(hold, step{text: "SELECT pg_catalog.current_setting('" + markSetting + "', true)"}, leave))
		if err != nil || slices.Contains(found, p.pooler.mark) {
			return mark, err
		}
	}
	lost := p.pooler.hasState
	*p.pooler = pooler{}
	if lost {
		return "", errOtherSession
	}
	all := slices.Concat(p.discarding(), hold, []step{reseed()})
	for name, value := range p.config.RuntimeParams { // to the server, they are settings of the pooler
		if name != "options" {
			all = append(all, setting(name, value))
		}
	}
	_, err := p.do(append(all, leave))
	return mark, err
}

// ran notes what a statement has left in the session.
func (p *pooler) ran(st capability.Statement) {
	word, rest := capability.Keyword(st.Text)
	if erasesMark.MatchString(word + rest) {
		p.hasState = p.hasState && word == "RESET"
		return
	}
	p.hasState = p.hasState || setsSession(st.Text) || keepsState.MatchString(word+rest) || configured(st) != nil
}

var dollarQuote = regexp.MustCompile(`\$\w*\$`)

// needsQuery reports whether a text may need the simple protocol: for several statements, or for
// COPY.
func needsQuery(text string) bool {
	word, rest := capability.Keyword(text)
	if quote := dollarQuote.FindString(rest); word == "DO" && quote != "" {
		before, body, _ := strings.Cut(rest, quote)
		_, after, _ := strings.Cut(body, quote)
		rest = before + after
	}
	return word == "COPY" || strings.Contains(strings.TrimRight(rest, "; \t\r\n"), ";")
}
