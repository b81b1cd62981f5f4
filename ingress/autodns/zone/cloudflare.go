package zone

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/libdns/cloudflare"
	"github.com/libdns/libdns"
	"golang.org/x/net/idna"
	"golang.org/x/time/rate"

	"github.com/wasmatrix/wasmatrix/internal/retry"
)

const (
	// Cloudflare allows a user 1,200 requests in five minutes, and then refuses all for that long. A
	// node makes at most 600, which leaves some to the next leader and to the user.
	cloudflareRate, cloudflareBurst = 1, 300
	cloudflareBlock                 = 5 * time.Minute
	// pageSize makes most zones fit on one page. Pages shift if the zone changes between them.
	pageSize = "5000"
	// maxAnswer limits an answer, in bytes.
	maxAnswer = 16 << 20
)

// Error codes of Cloudflare that mean that a change is already made.
const codeMissing, codeExists, codeIdentical = 81044, 81057, 81058

// cloudflareAPI uses libdns. It is also that library's HTTP client, because the library knows
// neither rate limits nor proxied records, and drops some errors.
type cloudflareAPI struct {
	provider cloudflare.Provider
	client   http.Client
	limiter  *rate.Limiter
	blocked  atomic.Pointer[time.Time] // until when Cloudflare wants no requests
}

// exchange holds what libdns can't pass between a method and its requests.
type exchange struct {
	adding Record
	listed []Record
	err    error
}

type exchangeKey struct{}

// cloudflareRecord is a record or a zone in the API.
type cloudflareRecord struct {
	ID      string `json:"id,omitempty"`
	Name    string `json:"name"`
	Type    string `json:"type"`
	Content string `json:"content"`
	TTL     int    `json:"ttl"`
	Proxied bool   `json:"proxied"`
}

// cloudflareAnswer is the body of each response.
type cloudflareAnswer struct {
	Success bool `json:"success"`
	Errors  []struct {
		Code    int    `json:"code"`
		Message string `json:"message"`
	} `json:"errors"`
	Result json.RawMessage `json:"result"`
	Pages  struct {
		Size  int `json:"per_page"`
		Total int `json:"total_count"`
	} `json:"result_info"`
}

func newCloudflare(token string) *cloudflareAPI {
	c := &cloudflareAPI{limiter: rate.NewLimiter(cloudflareRate, cloudflareBurst)}
	c.client.Transport = &http.Transport{
		Proxy: http.ProxyFromEnvironment, IdleConnTimeout: callTimeout, TLSHandshakeTimeout: callTimeout,
		HTTP2: &http.HTTP2Config{SendPingTimeout: callTimeout}, // or retries would use a dead connection
	}
	c.client.Timeout = callTimeout
	c.provider.APIToken, c.provider.HTTPClient = token, c
	return c
}

func (c *cloudflareAPI) List(ctx context.Context, zone string) ([]Record, error) {
	var e exchange
	err := e.run(ctx, func(ctx context.Context) ([]libdns.Record, error) { return c.provider.GetRecords(ctx, zone) })
	return e.listed, err
}

func (c *cloudflareAPI) Add(ctx context.Context, zone string, r Record) error {
	return (&exchange{adding: r}).run(ctx, func(ctx context.Context) ([]libdns.Record, error) {
		return c.provider.AppendRecords(ctx, zone, r.forLibrary(zone))
	})
}

func (c *cloudflareAPI) Remove(ctx context.Context, zone string, r Record) error {
	return new(exchange).run(ctx, func(ctx context.Context) ([]libdns.Record, error) {
		return c.provider.DeleteRecords(ctx, zone, r.forLibrary(zone))
	})
}

func (r Record) forLibrary(zone string) []libdns.Record {
	return []libdns.Record{libdns.RR{Name: libdns.RelativeName(r.Name, zone), Type: r.Type, Data: r.Value, TTL: TTL}}
}

func (e *exchange) run(ctx context.Context, call func(context.Context) ([]libdns.Record, error)) error {
	_, err := call(context.WithValue(ctx, exchangeKey{}, e))
	if err = cmp.Or(e.err, err); err != nil {
		return fmt.Errorf("the API of Cloudflare: %w", err)
	}
	return nil
}

// Do makes a request for libdns.
func (c *cloudflareAPI) Do(req *http.Request) (_ *http.Response, err error) {
	e := req.Context().Value(exchangeKey{}).(*exchange)
	defer func() { e.err = cmp.Or(e.err, err) }()
	if err := e.complete(req); err != nil {
		return nil, err
	}
	answer, err := c.send(req)
	if err == nil && req.Method == http.MethodGet {
		err = e.read(req, answer)
	}
	if err != nil {
		return nil, err
	}
	body, err := json.Marshal(answer)
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(bytes.NewReader(body))}, err
}

// complete sets the size of a page, and whether a new record is proxied. Zones have their names in
// Unicode, although their records don't.
func (e *exchange) complete(req *http.Request) error {
	query := req.URL.Query()
	if query.Has("per_page") {
		query.Set("per_page", pageSize)
	}
	if name, err := idna.ToUnicode(query.Get("name")); err == nil && strings.HasSuffix(req.URL.Path, "/zones") {
		query.Set("name", name)
	}
	req.URL.RawQuery = query.Encode()
	if req.Method != http.MethodPost {
		return nil
	}
	var r cloudflareRecord
	if err := json.NewDecoder(req.Body).Decode(&r); err != nil {
		return err
	}
	if r.Name, r.Proxied = e.adding.Name, e.adding.Proxied; r.Proxied {
		r.TTL = 1 // automatic, as for all proxied records
	}
	body, err := json.Marshal(r)
	req.Body, req.GetBody, req.ContentLength = io.NopCloser(bytes.NewReader(body)), nil, int64(len(body))
	return err
}

func (c *cloudflareAPI) send(req *http.Request) (*cloudflareAnswer, error) {
	// The wait doesn't count against the time limit. A removal that gave up between its two requests
	// would have used a turn for nothing.
	if turn := c.limiter.Reserve(); !retry.Pause(req.Context(), turn.Delay()) {
		turn.Cancel()
		return nil, fmt.Errorf("wait for its rate limit: %w", req.Context().Err())
	}
	if until := c.blocked.Load(); until != nil && time.Now().Before(*until) {
		return nil, limitError(*until)
	}
	resp, err := c.client.Do(req) //nolint:gosec // the library's URL is a constant
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusTooManyRequests {
		until := time.Now().Add(cloudflareBlock)
		if seconds, err := strconv.ParseUint(resp.Header.Get("Retry-After"), 10, 16); err == nil {
			until = time.Now().Add(time.Duration(seconds) * time.Second)
		}
		c.blocked.Store(&until)
		return nil, limitError(until)
	}
	var answer cloudflareAnswer
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxAnswer)).Decode(&answer); err != nil {
		return nil, fmt.Errorf("read an answer with status %d: %w", resp.StatusCode, err)
	}
	// The reference shows the answer to a deletion without the field "success".
	if resp.StatusCode == http.StatusOK && len(answer.Errors) == 0 && (answer.Success || req.Method == http.MethodDelete) {
		return &answer, nil
	}
	text := fmt.Sprint("status ", resp.StatusCode)
	for _, e := range answer.Errors {
		if slices.Contains([]int{codeMissing, codeExists, codeIdentical}, e.Code) {
			return &cloudflareAnswer{}, nil
		}
		text += fmt.Sprintf(", error %d %.200q", e.Code, e.Message)
	}
	if resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden {
		text += "; want an API token with the permissions Zone:Read and DNS:Edit"
	}
	return nil, errors.New(text)
}

func limitError(until time.Time) error {
	return fmt.Errorf("its rate limit is reached until %s UTC", until.UTC().Format(time.TimeOnly))
}

// read takes the records from a list. It hides the other types and fields from libdns, which fails
// on the whole list if it can't decode one, such as the flags of a NAPTR record.
func (e *exchange) read(req *http.Request, answer *cloudflareAnswer) (err error) {
	var all []cloudflareRecord
	ofZones := strings.HasSuffix(req.URL.Path, "/zones")
	switch err := json.Unmarshal(answer.Result, &all); {
	case err != nil:
		return fmt.Errorf("read a list: %w", err)
	case answer.Pages.Size <= 0: // libdns divides by it
		return errors.New("a list doesn't say whether it is complete")
	case len(all) == 0 && ofZones:
		return errors.New("the token can't read this zone; name a whole zone, and give the token the permission Zone:Read")
	}
	for n, r := range all {
		all[n].Name = Normal(r.Name)
		value := Normal(r.Content)
		switch r.Type {
		case "A", "AAAA", "CNAME", "NS":
			if addr, err := netip.ParseAddr(value); err == nil {
				value = addr.String()
			}
		case "TXT":
			value = strings.Trim(r.Content, `"`)
		default:
			all[n].Type, value = "", ""
		}
		if !ofZones {
			e.listed = append(e.listed, Record{all[n].Name, r.Type, value, time.Duration(r.TTL) * time.Second, r.Proxied})
		}
	}
	answer.Result, err = json.Marshal(all)
	return err
}
