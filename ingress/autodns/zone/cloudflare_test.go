package zone

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

type object = map[string]any

// localCloudflare serves the calls of Cloudflare's API v4 for zones and records. Its pages are
// tiny, so that each list has several.
type localCloudflare struct {
	mu       sync.Mutex
	records  []object
	requests int
	zone     string // its name, if that isn't example
}

func (l *localCloudflare) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requests++
	answer, query := object{"success": true, "errors": []any{}, "messages": []any{}}, r.URL.Query()
	fail := func(status, code int) {
		w.WriteHeader(status)
		answer = object{"success": false, "errors": []object{{"code": code, "message": "refused"}}, "result": nil}
	}
	list := func(all []object) {
		all = slices.DeleteFunc(append([]object{}, all...), func(o object) bool {
			differs := func(filter, field string) bool { return query.Has(filter) && query.Get(filter) != o[field] }
			return differs("name", "name") || differs("type", "type") || differs("content.exact", "content") ||
				!strings.Contains(fmt.Sprint(o["content"]), query.Get("content.contains"))
		})
		page, _ := strconv.Atoi(cmp.Or(query.Get("page"), "1"))
		answer["result"] = all[min(2*page-2, len(all)):min(2*page, len(all))]
		answer["result_info"] = object{"page": page, "per_page": 2, "total_count": len(all)}
	}
	switch call := r.Method + " " + strings.TrimPrefix(r.URL.Path, "/client/v4"); {
	case r.Header.Get("Authorization") != "Bearer token":
		fail(http.StatusForbidden, 10000)
	case call == "GET /zones":
		list([]object{{"id": "z1", "name": cmp.Or(l.zone, example), "type": "full"}})
	case call == "GET /zones/z1/dns_records":
		list(l.records)
	case call == "POST /zones/z1/dns_records":
		o := object{"id": strconv.Itoa(l.requests)}
		same := func(p object) bool { return p["name"] == o["name"] && p["content"] == o["content"] }
		if json.NewDecoder(r.Body).Decode(&o) != nil || o["ttl"] != 1.0 && o["ttl"].(float64) < 60 {
			fail(http.StatusBadRequest, 1004)
		} else if slices.ContainsFunc(l.records, same) {
			fail(http.StatusBadRequest, 81058)
		} else {
			l.records, answer["result"] = append(l.records, o), o
		}
	case path.Dir(call) == "DELETE /zones/z1/dns_records":
		l.records = slices.DeleteFunc(l.records, func(o object) bool { return o["id"] == path.Base(call) })
		answer = object{"result": object{"id": path.Base(call)}}
	default:
		fail(http.StatusNotFound, 7003)
	}
	_ = json.NewEncoder(w).Encode(answer)
}

type transport func(*http.Request) (*http.Response, error)

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) { return t(r) }

// servedBy returns a client that calls a handler without a network.
func servedBy(token string, h http.HandlerFunc) *cloudflareAPI {
	c := newCloudflare(token)
	c.client.Transport = transport(func(r *http.Request) (*http.Response, error) {
		w := httptest.NewRecorder()
		h(w, r)
		return w.Result(), nil
	})
	return c
}

func TestCloudflareTakesChanges(t *testing.T) {
	odd := object{"name": example, "type": "NAPTR", "data": object{"flags": "U"}}
	local := httptest.NewServer(&localCloudflare{records: []object{odd, {"name": example, "type": "SRV"}}})
	defer local.Close()
	c := newCloudflare("token")
	c.client.Transport = transport(func(r *http.Request) (*http.Response, error) {
		r.URL.Scheme, r.URL.Host = "http", local.Listener.Addr().String()
		return local.Client().Transport.RoundTrip(r)
	})
	checkService(t, c, Record{"www." + example, "A", "192.0.2.1", time.Second, true})
	_, err := c.List(t.Context(), "other.test")
	wantError(t, err, "can't read this zone")
}

// By itself, libdns panics on a list without pages, and takes a failed search for a missing record.
func TestBadAnswersOfCloudflareAreErrors(t *testing.T) {
	local := &localCloudflare{}
	_, err := servedBy("wrong", local.ServeHTTP).List(t.Context(), example)
	wantError(t, err, "DNS:Edit")
	for _, body := range []string{"<html>", "{}", `{"success":true,"result":[]}`, `{"success":true,"result":7}`} {
		c := servedBy("token", func(w http.ResponseWriter, r *http.Request) {
			if path.Base(r.URL.Path) == "zones" {
				local.ServeHTTP(w, r)
			} else {
				fmt.Fprint(w, body)
			}
		})
		_, err := c.List(t.Context(), example)
		wantError(t, err, "Cloudflare")
		wantError(t, c.Remove(t.Context(), example, Record{Name: example, Type: "TXT", Value: "a"}), "Cloudflare")
	}
}

func TestRequestsStayWithinTheLimitsOfCloudflare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		local, refused := &localCloudflare{}, 0
		busy := servedBy("token", local.ServeHTTP)
		for began := time.Now(); time.Since(began) < 5*time.Minute; {
			if _, err := busy.List(t.Context(), example); err != nil || local.requests > 601 {
				t.Fatalf("%d requests: %v", local.requests, err)
			}
		}
		blocked := servedBy("token", func(w http.ResponseWriter, _ *http.Request) {
			refused++
			w.Header().Set("Retry-After", "90")
			w.WriteHeader(http.StatusTooManyRequests)
		})
		for range 12 {
			_, err := blocked.List(t.Context(), example)
			wantError(t, err, "rate limit is reached")
			time.Sleep(10 * time.Second)
		}
		if refused != 2 {
			t.Errorf("%d requests in two minutes, want 2", refused)
		}
	})
}

// With a time limit that included the wait for the second request, nearly all removals failed.
func TestRemovalsGoOnAfterTheBurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		local := &localCloudflare{}
		c := servedBy("token", local.ServeHTTP)
		if _, err := c.List(t.Context(), example); err != nil { // libdns looks the zone up under a lock
			t.Fatal(err)
		}
		c.limiter.ReserveN(time.Now(), cloudflareBurst)
		var removals sync.WaitGroup
		for n := range 8 {
			r := Record{Name: example, Type: "A", Value: fmt.Sprint("192.0.2.", n)}
			local.records = append(local.records, object{"id": r.Value, "name": r.Name, "type": r.Type, "content": r.Value})
			removals.Go(func() {
				if err := c.Remove(t.Context(), example, r); err != nil {
					t.Error(err)
				}
			})
		}
		removals.Wait()
		if len(local.records) > 0 {
			t.Errorf("%d records are left", len(local.records))
		}
	})
}

func TestRequestThatGivesUpItsTurnIsNotSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := servedBy("token", func(http.ResponseWriter, *http.Request) { t.Error("a request has arrived") })
		c.limiter.ReserveN(time.Now(), cloudflareBurst)
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		_, err := c.List(ctx, example)
		wantError(t, err, "wait for its rate limit")
	})
}

func TestZoneWithAnUmlautLosesItsRecords(t *testing.T) {
	local, zone := &localCloudflare{zone: "bücher.test"}, Normal("Bücher.test.")
	c, r := servedBy("token", local.ServeHTTP), Record{Name: "shop.xn--bcher-kva.test", Type: "A", Value: "192.0.2.1"}
	if err := c.Add(t.Context(), zone, r); err != nil || len(local.records) != 1 {
		t.Fatalf("%v: %v", local.records, err)
	}
	if err := c.Remove(t.Context(), zone, r); err != nil || len(local.records) > 0 {
		t.Errorf("%v: %v", local.records, err)
	}
}
