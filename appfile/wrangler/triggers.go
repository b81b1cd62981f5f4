package wrangler

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/appfile/tree"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

const (
	// usualRetries is how often Cloudflare repeats a message by default.
	usualRetries                      = 3
	usualBatchSize, usualBatchSeconds = 10, 5
	// maxDelay is the longest delay of a message in seconds.
	maxDelay = 24 * 60 * 60
)

// addRoutes gives a component its routes, and reports whether it has any.
func (t *translator) addRoutes(c *appfile.Component, exact bool) bool {
	if t.leftOut(Component) {
		return false
	}
	if t.OtherRoutes = t.Routes; len(t.Routes) > 0 {
		c.Add("http", c.Place, t.Routes...)
		return true
	}
	if t.Local {
		t.UsualRoute = true
		c.Add("http", c.Place, "/")
		return !t.NoFetch
	}
	t.addRoutesOfFile(c, exact)
	given := c.Get("http").Words
	switch {
	case len(given) > 0:
		t.DroppedRoutes = slices.DeleteFunc(slices.Clone(t.Earlier.Routes), func(r string) bool { return slices.Contains(given, r) })
	case len(t.Earlier.Routes) > 0:
		t.OtherRoutes = t.Earlier.Routes
		c.Add("http", c.Place, t.OtherRoutes...)
	default:
		return t.addUsualRoute(c)
	}
	return true
}

// addRoutesOfFile adds the routes of the key wasmatrix, or else wrangler's.
func (t *translator) addRoutesOfFile(c *appfile.Component, exact bool) {
	if n := slices.IndexFunc(t.tool, func(v appfile.Value) bool { return v.Setting == "http" }); n >= 0 {
		c.Add("http", t.tool[n].Place, t.tool[n].Words...)
		return
	}
	for _, n := range slices.Concat(t.config.Get("route").OneOrMore(), t.list(t.config.Get("routes"))) {
		pattern, whole := n.Text, false
		if !n.Is(tree.String) {
			t.table(n, "pattern", "zone_id", "zone_name", "custom_domain", "enabled", "previews_enabled")
			pattern, whole = t.need(n, "pattern"), t.is(n.Get("custom_domain"), tree.Bool) && n.Get("custom_domain").Text == "true"
		}
		if enabled := n.Get("enabled"); pattern == "" || enabled != nil && enabled.Text == "false" {
			continue
		}
		routes, err := convertRoute(pattern, whole, exact)
		if err != nil {
			t.Reject(n.Place, "route %.80q: %s; --route replaces the routes of the file", pattern, err)
		}
		for _, route := range routes {
			if had := c.Get("http").Words; len(had) <= fact.MaxRoutes && !slices.Contains(had, route) {
				c.Add("http", n.Place, route)
			}
		}
	}
}

// addUsualRoute lets a Worker without routes answer for all hosts, in place of its address at
// workers.dev. It reports whether the Worker gets that route.
func (t *translator) addUsualRoute(c *appfile.Component) bool {
	if t.NoFetch {
		return false
	}
	if n := t.config.Get("workers_dev"); isFalse(n) && !t.Draft {
		t.note(n.Place, "workers_dev is false, so the app has no public route; --route gives it one")
		return false
	}
	t.UsualRoute = true
	c.Add("http", c.Place, "/")
	return true
}

// convertRoute returns our routes for one of Cloudflare. whole says that it is a custom domain, and
// exact that the component can have routes without the paths below them.
func convertRoute(pattern string, whole, exact bool) (routes []string, err error) {
	host, path, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(strings.TrimSpace(pattern), "https://"), "http://"), "/")
	path, below := strings.CutSuffix(path, "*")
	if strings.ContainsAny(path, "*? ") {
		return nil, errors.New("a path may have a * only at its end, and no query")
	}
	if path = "/" + strings.TrimSuffix(path, "/"); exact && !below && !whole {
		path = fact.Exact + path
	}
	hosts := []string{strings.ToLower(host)}
	if rest, ok := strings.CutPrefix(hosts[0], "*"); ok && rest == "" {
		return []string{path}, nil
	} else if ok && rest[0] != '.' {
		hosts = []string{rest, "*." + rest}
	}
	for _, host := range hosts {
		if !fact.ValidHost(host) {
			return nil, errors.New("want a host such as example.com or *.example.com, without a port")
		}
		routes = append(routes, host+path)
	}
	return routes, nil
}

// relativeDay matches L, W and # in the fields of the day and the weekday.
var relativeDay = regexp.MustCompile(`(?i)^l|l$|\dw$|#`)

// addCrons adds a scheduled component for each cron trigger.
func (t *translator) addCrons() {
	triggers := t.config.Get("triggers")
	t.table(triggers, "crons", "events")
	if events := triggers.Get("events"); !isEmpty(events) {
		t.lack(events.Key, events.Place, "triggers for events")
	}
	for number, n := range t.list(triggers.Get("crons")) {
		name, fields := fmt.Sprint("cron-", number+1), strings.Fields(t.text(n))
		if t.leftOut(name) || !n.Is(tree.String) {
			continue
		}
		if len(fields) == 5 && (relativeDay.MatchString(fields[2]) || relativeDay.MatchString(fields[4])) {
			t.lack(name, n.Place, "L, W and # in schedules")
			continue
		}
		schedule, err := convertCron(fields)
		if err != nil {
			t.Reject(n.Place, "cron %.80q: %s", n.Text, err)
		}
		c := t.component(name, n.Place)
		c.Add("schedule", n.Place, schedule)
		c.Add("run-timeout", n.Place, jobTime)
		t.complete(c, guestSettings)
		settings := t.settings
		settings.Cron = n.Text
		t.Scripts[c.Name] = settings
	}
}

func convertCron(fields []string) (schedule string, err error) {
	if len(fields) != 5 {
		return "", errors.New(`want minute, hour, day, month and weekday, such as "30 4 * * MON-FRI"`)
	}
	if fields[4], err = appfile.FromSunday(fields[4]); err != nil {
		return "", err
	}
	schedule = strings.Join(fields, " ")
	_, err = fact.ParseSchedule(schedule)
	return schedule, errors.Unwrap(err)
}

// addConsumers adds a component for each queue that the Worker consumes.
func (t *translator) addConsumers() {
	for _, n := range t.list(t.config.Get("queues").Get("consumers")) {
		t.table(n, "queue", "type", "max_batch_size", "max_batch_timeout", "max_retries", "dead_letter_queue", "max_concurrency",
			"visibility_timeout_ms", "retry_delay")
		queue := t.queue(n)
		c := t.component("queue-"+queue, n.Place)
		if t.leftOut(c.Name) {
			continue
		}
		if t.text(n.Get("type")) == "http_pull" {
			t.lack(c.Name, n.Place, "consumers that pull over HTTP")
			continue
		}
		retries, given := t.number(n.Get("max_retries"), 0, fact.MaxAttempts-1)
		if !given {
			retries = usualRetries
		}
		c.Add("queue", n.Place, queue)
		c.Add("attempts", n.Place, strconv.Itoa(retries+1))
		c.Add("run-timeout", n.Place, jobTime)
		if most, given := t.number(n.Get("max_concurrency"), 1, fact.MaxConcurrency); given {
			c.Add("concurrency", n.Get("max_concurrency").Place, strconv.Itoa(most))
		}
		if delay, _ := t.number(n.Get("retry_delay"), 0, maxDelay); delay > 0 {
			at, most := n.Get("retry_delay").Place, int(fact.MaxBackoff.Seconds())
			c.Add("backoff", at, fmt.Sprint(min(delay, most), "s"))
			if delay > most {
				t.lack("retry_delay", at, fmt.Sprintf("more than %d seconds here; for a longer delay, call retry({delaySeconds})", most))
			}
		}
		settings := t.settings
		if settings.Consumer = t.consumer(n); settings.Consumer.DeadLetters != "" {
			c.Add("capability", n.Place, capability.TypeQueue+"=queue:send")
		}
		t.complete(c, guestSettings)
		t.Scripts[c.Name] = settings
	}
}

// consumer gives a consumer batches only if it has one of their keys. The other key then has
// Cloudflare's default.
func (t *translator) consumer(n *tree.Node) (c script.Consumer) {
	size, hasSize := t.number(n.Get("max_batch_size"), 0, math.MaxInt32)
	seconds, hasTimeout := t.number(n.Get("max_batch_timeout"), 0, math.MaxInt32)
	if !hasTimeout {
		seconds = usualBatchSeconds
	}
	if size != 1 && (hasSize || hasTimeout) {
		c.BatchSize, c.BatchSeconds = min(cmp.Or(size, usualBatchSize), script.MaxBatchSize), min(seconds, script.MaxBatchSeconds)
	}
	dead := n.Get("dead_letter_queue")
	if c.DeadLetters = t.text(dead); c.DeadLetters != "" && (!fact.ValidName(dead.Text) || dead.Text == t.text(n.Get("queue"))) {
		t.Reject(dead.Place, "dead_letter_queue %.80q: want the name of another queue", dead.Text)
	}
	return c
}

// queue returns the name of the queue of a producer or a consumer.
func (t *translator) queue(n *tree.Node) string {
	name := t.need(n, "queue")
	if name != "" && !fact.ValidName(name) {
		t.Reject(n.Get("queue").Place, "queue %.80q: want up to 64 letters, digits, dots, dashes or underscores", name)
	}
	return name
}
