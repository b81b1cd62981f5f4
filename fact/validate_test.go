package fact

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	withRoute   = `http {path: "/"} `
	withVolume  = `process: true volume: "/data" `
	neverAgain  = `restart_policy {policy_type: POLICY_TYPE_NEVER} `
	setUp       = neverAgain + `process: true `
	restarting  = `restart_policy {policy_type: POLICY_TYPE_ALWAYS} `
	stopping    = `on_partition: ON_PARTITION_STOP `
	replacing   = `replaces: "0198c0de-0000-7000-8000-000000000001" `
	everyHour   = `schedule: "0 * * * *" `
	redirecting = `http {path: "/old"} redirect: `
)

// specFrom reads a spec in protobuf's text format. It has a module unless it redirects.
func specFrom(t *testing.T, name, text string) *pb.InstanceSpec {
	t.Helper()
	s := &pb.InstanceSpec{}
	if err := prototext.Unmarshal([]byte(text), s); err != nil {
		t.Fatal(err)
	}
	if s.Name = name; s.GetModuleHash() == "" && s.GetRedirect() == "" {
		s.ModuleHash = validSpec().GetModuleHash()
	}
	return s
}

// wantRefusal checks an error. An empty reason stands for none.
func wantRefusal(t *testing.T, of any, err error, reason string) {
	t.Helper()
	if (err == nil) != (reason == "") || !strings.Contains(fmt.Sprint(err), reason) {
		t.Errorf("%.200v: got %v, want %q", of, err, reason)
	}
}

// numbered repeats a text that has a number in it.
func numbered(format string, count int) string {
	var all strings.Builder
	for n := range count {
		fmt.Fprintf(&all, format+" ", n)
	}
	return all.String()
}

func TestSettingsThatContradictEachOtherOrExceedALimitAreRefused(t *testing.T) {
	wantRefusal(t, nil, ValidateSpec(nil), "no spec")
	long := specFrom(t, strings.Repeat("x", maxProcessName+1), "process: true")
	wantRefusal(t, long, ValidateSpec(WithDefaults(long)), "its databases are named after it")
	for _, c := range [][2]string{
		{withVolume + withRoute, ""},
		{withVolume + withRoute + replacing, ""},
		{withVolume + withRoute + "on_partition: ON_PARTITION_KEEP", "must not run twice"},
		{stopping + replacing, "must not run twice"},
		{withRoute + stopping, "always keep running"},
		{`replaces: "other"`, "want a UUID"},
		{`previous {}`, "previous spec: name"},
		{`previous {previous {}}`, "has a previous one itself"},

		{neverAgain + `exec: true acts_for: "shop.api"`, ""},
		{neverAgain + `exec: true acts_for: "blog.api"`, "act for a component of their app"},
		{neverAgain + `acts_for: "shop.api"`, "only exec, and steps and cron jobs"},
		{restarting + "exec: true", "exec runs a program once"},
		{restarting + "release_step: true", "runs once to its end"},

		{"stop_signal: 'SIGINT'", "only a Go or Node.js process gets signals"},
		{"process: true stop_signal: 'SIGKILL'", "want a name such as SIGINT"},
		{"early_commits: true", "only a process has --early-commits"},
		{"writable_files: true", "only a process has --writable-files"},
		{`process: true queue: "jobs"`, "from its start"},
		{withRoute + "process: true http_reuse: true", "gets all requests"},
		{`volume: "/data"`, "only a process has a --volume"},
		{withVolume + neverAgain, "not for a task"},
		{withVolume + everyHour, ""},
		{withRoute + `process: true volume: "data"`, "want an absolute path"},
		{withRoute + `process: true volume: "/a:/b"`, "only the path in the guest"},
		{withRoute + `process: true volume: "/tmp/a"`, "never lasts"},
		{withRoute + withVolume + fmt.Sprint("volume_bytes: ", MaxVolume+1), "at most 1TiB"},

		{`queue: "jobs"`, ""},
		{"attempts: 1", "needs --queue"},
		{"concurrency: 1", "--concurrency needs"},
		{"restart_policy {policy_type: POLICY_TYPE_ON_DEMAND}", "on-demand needs"},
		{`queue: "jobs" release_step: true`, "no --queue"},
		{`queue: "jobs" on_message: "news"`, "only one of"},
		{neverAgain + `queue: "jobs"`, "a fresh guest"},
		{fmt.Sprint(`queue: "jobs" concurrency: `, MaxConcurrency+1), "want from 1"},
		{fmt.Sprint(`queue: "jobs" attempts: `, MaxAttempts+1), "want from 1"},
		{"restart_policy {policy_type: POLICY_TYPE_ON_SCHEDULE}", "needs a schedule"},
		{everyHour + withRoute + restarting, "a schedule and serve"},
		{everyHour + neverAgain, "the schedule says when"},

		{"http_reuse: true", "can be reused"},
		{`http_check: "/"`, "can be checked"},
		{`warm: "/"`, "can be warmed"},
		{numbered(`http {path: "/%d"}`, MaxRoutes+1), "HTTP routes: at most"},
		{`http {host: "a b" path: "/"}`, "host"},
		{withRoute + neverAgain, "no restart policy"},
		{withRoute + `http_check: "http://other.test/"`, "want a path"},
		{`http {path: "/api"} warm: "/other"`, "not below a route"},
		{withRoute + numbered(`warm: "/%d"`, MaxWarm+1), "warm paths: at most"},
		{withRoute + `warm: "/" http_reuse: true`, "for fresh guests"},

		{`basic_auth: "users"`, "needs a route"},
		{withRoute + `basic_auth: "user:password"`, "the name of a secret"},
		{withRoute + `rate_limit: "0/s"`, "--rate-limit"},
		{withRoute + `headers {key: "a b"}`, "the name of a header"},
		{withRoute + `headers {key: "A" value: "a\nb"}`, "one line"},
		{withRoute + `headers {key: "content-length"}`, "only the node"},
		{withRoute + `headers {key: "content-encoding"}`, "depends on the body"},
		{withRoute + `headers {key: "A" value: "` + strings.Repeat("x", MaxHeaderBytes) + `"}`, "the headers take"},
		{redirecting + `"/new"`, ""},
		{redirecting + `"//other.test"`, "want a URL"},
		{redirecting + `"/old/a"`, "in circles"},
		{redirecting + `"/new" module_hash: "any"`, "without a module"},
		{redirecting + `"/new" args: "a"`, "no guest runs for redirects"},
		{`static_fallback: "index.html"`, "add --static"},
		{"static: true", "need a route"},
		{withRoute + `static: true static_fallback: "../a"`, "inside the directory"},
		{withRoute + `static: true earlier_files: "a"`, "earlier files"},
		{withRoute + `static: true secrets {key: "A" value: "a"}`, "no guest runs for static files"},

		{"restart_policy {policy_type: POLICY_TYPE_ALWAYS backoff {nanos: 1000000000}}", "restart backoff: "},
		{`origin {image: "` + strings.Repeat("x", MaxImage+1) + `"}`, "the origin takes"},
		{numbered(`env {key: "A%d"}`, MaxEnv+1), "at most"},
		{numbered(`secrets {key: "A%d" value: "a"}`, MaxSecrets+1), "with secrets: at most"},
		{`secrets {key: "A=B" value: "a"}`, "without ="},
		{`secrets {key: "A" value: "a"} env {key: "A"}`, "set by both"},
		{`secrets {key: "A" value: "a b"}`, "variable A"},

		{numbered(`objects {key: "A%d" value: "Room"}`, maxObjectBindings+1), "bindings: want at most"},
		{withRoute + `static: true objects {key: "A" value: "Room"}`, "only scripts"},
		{withRoute + `objects {key: "A" value: "Room"} constraints {key: "a" value: "b"}`, "run on the voters"},
		{`objects {key: "A" value: "a b"}`, "the name of an export"},
		{`objects {key: "A" value: "-/Room"}`, "at both ends"},
		{`objects {key: "A" value: "Room"} env {key: "A"}`, "that no variable has"},
		{`objects {key: "A" value: "Room"} objects {key: "B" value: "Hall@Room"}`, "would share"},
	} {
		wantRefusal(t, c[0], ValidateSpec(WithDefaults(specFrom(t, "shop.web", c[0]))), c[1])
	}
}

func TestOnlyAppsShareTheDataOfAProcess(t *testing.T) {
	for _, c := range []struct {
		text  string
		count int
		want  string
	}{
		{withVolume + withRoute, 1, ""},
		{withVolume + withRoute, 2, "has copies only in an app"},
		{withVolume + withRoute + "shares_disk: true", 2, ""},
		{withRoute + "process: true", 2, ""},
		{withVolume + everyHour, 1, "put both into an app file"},
		{withVolume + everyHour + `acts_for: "shop.api"`, 1, ""},
	} {
		wantRefusal(t, c.text, ValidateLoose(WithDefaults(specFrom(t, "shop.web", c.text)), c.count), c.want)
	}
}

func TestAppHasOnlyComponentsThatAUserMayWrite(t *testing.T) {
	type all = []*pb.Component
	of := func(name string, count uint32, text string) *pb.Component {
		return &pb.Component{Name: name, Count: count, Spec: specFrom(t, "shop."+name, text)}
	}
	many := func(components int, count uint32, text string) (some all) {
		for n := range components {
			some = append(some, of(fmt.Sprint("c", n), count, text))
		}
		return some
	}
	step := of("migrate", 1, withVolume+neverAgain+"release_step: true")
	wantRefusal(t, "a.b", ValidateApp("a.b", many(1, 1, "")), "app name")
	wantRefusal(t, "blog", ValidateApp("blog", many(1, 1, "")), "must have the name")
	for _, c := range []struct {
		components all
		want       string
	}{
		{all{of("web", 1, withVolume+withRoute), step}, ""},
		{nil, "0 components"},
		{all{of("a.b", 1, "")}, "at both ends"},
		{all{of("web", 1, ""), of("web", 1, "")}, "the same name"},
		{many(1, 1, "attempts: 1"), "needs --queue"},
		{many(1, MaxCopies, withVolume), ""},
		{many(1, MaxCopies+1, withVolume), "at most 64"},
		{many(1, MaxCopies+1, "process: true"), ""},
		{many(1, 1, withVolume+"wasi_process: true"), ""},
		{many(1, 2, withVolume+"wasi_process: true"), "a WASI server can't share"},
		{all{of("web", 1, withVolume), of("job", 1, withVolume+everyHour)}, ""},
		{all{of("web", 1, withVolume+"wasi_process: true"), of("job", 1, withVolume+everyHour)}, "a WASI server can't share"},
		{all{of("web", 1, withVolume), of("job", 1, withVolume+everyHour+"wasi_process: true")}, "a WASI server can't share"},
		{many(1, 1, withVolume+everyHour), "a cron job uses the volume of a process"},
		{many(1, 1, withVolume+"shares_disk: true"), "only the leader sets exec"},
		{many(1, 1, withVolume+"copy: 1"), "only the leader sets exec"},
		{many(1, 1, withVolume+"copies: 2"), "only the leader sets exec"},
		{many(1, 1, replacing), "only the leader sets replaces"},
		{many(1, 1, `app: "blog"`), "only the leader sets replaces"},
		{many(1, 1, neverAgain+`exec: true acts_for: "shop.web"`), "only the leader sets exec"},
		{many(1, 2, neverAgain+"release_step: true"), "a release step runs once"},
		{many(1, 1, setUp+`volume: "/data" unless_exists: "/data/a"`), "add release-step and volume"},
		{many(1, 1, setUp+`release_step: true unless_exists: "/data/a"`), "add release-step and volume"},
		{many(1, 1, setUp+`release_step: true volume: "/data" unless_exists: "/data"`), "in the volume /data"},
		{many(1, 1, setUp+`release_step: true volume: "/" unless_exists: "/"`), "in the volume /"},
		{many(1, 1, setUp+`release_step: true volume: "/" unless_exists: "/a/../b"`), "in the volume /"},
		{many(1, 1, setUp+`release_step: true volume: "/" unless_exists: "/tmp/a"`), "outside of /tmp"},
		{many(1, 2, everyHour), "one guest at a time"},
		{many(1, MaxCount+1, ""), "want at most"},
		{many(MaxComponents, MaxCount, ""), "an app has at most"},
		{many(MaxComponents, 1, `args: "`+strings.Repeat("x", MaxAppBytes/MaxComponents)+`"`), "the settings take"},
		{many(2, 1, withRoute), "already serves"},
		{all{of("a", 1, withVolume+withRoute), of("b", 1, withVolume+`http {path: "/b"}`), step}, "several processes"},
		{all{of("a", 1, `objects {key: "A" value: "Room"}`), of("b", 1, `objects {key: "A" value: "Hall@Room"}`)}, "would share"},
	} {
		wantRefusal(t, c.components, ValidateApp("shop", c.components), c.want)
	}
}

func TestSecretNeedsANameAndAValueThatFitsAVariable(t *testing.T) {
	for _, c := range [][3]string{
		{"key", "value", ""}, {"a b", "value", "at both ends"}, {"key", "", "is empty"}, {"key", "a\x00b", "zero byte"},
		{"key", strings.Repeat("x", MaxSecretBytes+1), "longer than"},
	} {
		wantRefusal(t, c[0], ValidateSecret(c[0], c[1]), c[2])
	}
}

// Otherwise the hash would be the password.
func TestLoginsHaveNoHashedPasswords(t *testing.T) {
	for value, want := range map[string]string{"a:secret": "", "a:secret\nb:$2y$05$abc": "the hash of a password"} {
		wantRefusal(t, value, ValidateLogins("users", value), want)
	}
}

func TestAssetRoutingHasOnlyRulesThatANodeCanFollow(t *testing.T) {
	for want, spoil := range map[string]func(*AssetRouting){
		"":                   func(*AssetRouting) {},
		"html_handling":      func(r *AssetRouting) { r.HTMLHandling = "other" },
		"not_found_handling": func(r *AssetRouting) { r.NotFoundHandling = "other" },
		"base_path":          func(r *AssetRouting) { r.BasePath = "docs" },
		"patterns: at most":  func(r *AssetRouting) { r.WorkerFirst = make([]string, MaxWorkerFirst+1) },
		"a pattern begins":   func(r *AssetRouting) { r.WorkerFirst = []string{"!api"} },
	} {
		r := &AssetRouting{HTMLHandling: AutoSlash, NotFoundHandling: NoHandling}
		spoil(r)
		wantRefusal(t, r, r.Validate(), want)
	}
}

func TestMountsWithoutASpecAreChecked(t *testing.T) {
	mount := &pb.FileMount{Path: "/app", FilesHash: "sha256:" + strings.Repeat("0", 64)}
	if err := ValidateMounts([]*pb.FileMount{mount}, "/data"); err != nil {
		t.Error(err)
	}
	if ValidateMounts([]*pb.FileMount{mount}, "data") == nil {
		t.Error("a relative volume is accepted")
	}
	if ValidateMounts([]*pb.FileMount{{Path: "/app", FilesHash: "../key"}}, "/data") == nil {
		t.Error("a path is accepted as a hash")
	}
}
