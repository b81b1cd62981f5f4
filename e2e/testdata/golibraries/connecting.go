package main

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/fsnotify/fsnotify"
	"github.com/go-chi/chi/v5"
	"github.com/gorilla/mux"
	"github.com/gorilla/websocket"
	_ "github.com/lib/pq"
	_ "github.com/mattn/go-sqlite3"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/redis/go-redis/v9"
	"go.etcd.io/bbolt"
	"golang.org/x/oauth2"
	"google.golang.org/api/option"
	"google.golang.org/api/tasks/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	_ "modernc.org/sqlite"
)

var background = context.Background()

// serve starts a server in the program, and returns its URL.
func serve(handler http.Handler) string { return httptest.NewServer(handler).URL }

// answering returns a handler that sends JSON, in which URL stands for its own.
func answering(text string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, strings.ReplaceAll(text, "URL", "http://"+r.Host))
	}
}

func get(url string) string { return string(must(io.ReadAll(must(http.Get(url)).Body))) }

func query(driver, source string) (n int) {
	ok(must(sql.Open(driver, source)).QueryRow("SELECT 6 * 7").Scan(&n))
	return n
}

var connecting = map[string]check{
	"aws-sdk-go-v2": {"key", func() any {
		return must(credentials.NewStaticCredentialsProvider("key", "secret", "").Retrieve(background)).AccessKeyID
	}},
	"bbolt": {"<nil>", func() any {
		return must(bbolt.Open("bolt.db", 0o600, nil)).Update(func(tx *bbolt.Tx) error {
			return must(tx.CreateBucket([]byte("a"))).Put([]byte("b"), nil)
		})
	}},
	"chi": {"chi", func() any {
		router := chi.NewRouter()
		router.Get("/{id}", answering("chi"))
		return get(serve(router) + "/1")
	}},
	"fsnotify": {"CREATE", func() any {
		watcher, dir := must(fsnotify.NewWatcher()), must(os.MkdirTemp("", ""))
		ok(watcher.Add(dir))
		fileWith(dir+"/a", "")
		select {
		case event := <-watcher.Events:
			return event
		case <-time.After(time.Minute):
			return "no event"
		}
	}},
	"go-oidc": {"/token", func() any {
		return must(oidc.NewProvider(background, serve(answering(`{"issuer": "URL", "token_endpoint": "URL/token"}`)))).Endpoint()
	}},
	"go-redis": {"PONG", func() any {
		return must(redis.NewClient(&redis.Options{Addr: os.Getenv("REDIS")}).Ping(background).Result())
	}},
	"go-sqlite3": {"42", func() any { return query("sqlite3", "mattn.db") }},
	"google-api": {"list", func() any {
		service := must(tasks.NewService(background, option.WithEndpoint(serve(answering(`{"title": "list"}`))), option.WithAPIKey("a")))
		return must(service.Tasklists.Get("a").Do()).Title
	}},
	"gorm": {"42", func() any {
		var n int
		ok(must(gorm.Open(postgres.Open(os.Getenv("POSTGRES")))).Raw("SELECT 6 * 7").Scan(&n).Error)
		return n
	}},
	"grpc": {"SERVING", func() any {
		server, listener := grpc.NewServer(), must(net.Listen("tcp", "127.0.0.1:0"))
		grpc_health_v1.RegisterHealthServer(server, health.NewServer())
		go server.Serve(listener)
		conn := must(grpc.NewClient(listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials())))
		return must(grpc_health_v1.NewHealthClient(conn).Check(background, nil))
	}},
	"modernc-sqlite": {"42", func() any { return query("sqlite", "modernc.db") }},
	"mux": {"mux", func() any {
		router := mux.NewRouter()
		router.Handle("/{id}", answering("mux"))
		return get(serve(router) + "/1")
	}},
	"pq":         {"42", func() any { return query("postgres", os.Getenv("POSTGRES")) }},
	"prometheus": {"go_goroutines", func() any { return get(serve(promhttp.Handler())) }},
	"websocket": {"hello", func() any {
		url := serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			ok(must((&websocket.Upgrader{}).Upgrade(w, r, nil)).WriteJSON("hello"))
		}))
		conn, _, err := websocket.DefaultDialer.Dial(strings.Replace(url, "http", "ws", 1), nil)
		var text string
		ok(must(conn, err).ReadJSON(&text))
		return text
	}},
	"x/oauth2": {"granted", func() any {
		config := oauth2.Config{Endpoint: oauth2.Endpoint{TokenURL: serve(answering(`{"access_token": "granted"}`))}}
		return must(config.Exchange(background, "code")).AccessToken
	}},
}
