package cli

import (
	"bytes"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/cli/flags"
)

// Placeholders in help texts: package completion suggests values for the proposed ones; the free
// ones can have any value.
var (
	proposed = strings.Fields("ADDRESS COMMAND [COMMAND] DIR DIR[:/PATH] FILE FORMAT HASH ID KEY ID=PERM[,PERM...] ID[=PERM,...] " +
		"LEVEL [LEVEL] APP [FILE] MODULE [MODULE] [MODULE|FILE] NAME NODE POLICY PROFILE REF [ROUTE] SHELL STATUS TYPE WHAT [-- " +
		"DATABASE [STATEMENT|FILE|TABLE FILE] MARK SECRET on|off FILE|URL [DIR] TEMPLATE QUEUE APP|QUEUE [QUEUE] [FILE|IMAGE] " +
		"APP.COMPONENT APP[.COMPONENT]")
	free = strings.Fields("[ADDRESS] ADDRESSES CIDR EXPRESSION FACTOR IP K=V N PATH PORT ROLE SIZE TEXT TIME TOKEN URL USER UUID " +
		"EMAIL HOST RUN ARG...] [HOST]/PATH KEY=VALUE [RELEASE] VARIABLE=NAME [VALUE|@FILE|-] NAME=VALUE N/s KEYID:KEY " +
		"DOMAIN PERMISSION URL|disks [HOST] [HOST...] " +
		"AGEKEY RECIPIENT [URL] BUCKET [BUCKET] IMAGE [IMAGE] [DATA|-] [JOB...] SUBJECT [PATH] NEW " +
		"COUNT RECEIVER [RECEIVER] CLASS [CLASS] BINDING=CLASS VARIABLE SIGNAL")
)

func TestCompletionKnowsEveryPlaceholder(t *testing.T) {
	for name, c := range commands() {
		words := strings.Fields(c.ArgsUsage)
		for _, f := range c.Flags {
			if flags.TakesValue(f) {
				words = append(words, flags.ValueName(f))
			}
			fixed := flags.ChoicesOf(f)
			for _, value := range fixed {
				if usage := f.(cli.DocGenerationFlag).GetUsage(); !strings.Contains(usage, value) {
					t.Errorf("%s --%s: completion suggests %s, but the help text %q lacks it", name, f.Names()[0], value, usage)
				}
			}
			few := strings.Fields("FORMAT KEY LEVEL POLICY PROFILE WHAT")
			if fixed == nil && slices.Contains(few, flags.ValueName(f)) {
				t.Errorf("%s --%s accepts a fixed set of values; add them to flags.Choices", name, f.Names()[0])
			}
		}
		for _, word := range words {
			word = strings.TrimSuffix(word, "...")
			if !slices.Contains(proposed, word) && !slices.Contains(free, word) && !slices.Contains(free, word+"...") {
				t.Errorf("%s: unknown placeholder %s; complete it in completion/propose.go, or add it to free", name, word)
			}
		}
	}
}

// propose returns the words that a shell gets for a command line.
func propose(t *testing.T, words ...string) (found []string) {
	t.Helper()
	var out strings.Builder
	if code := Main(append([]string{"wasmatrix", "__complete"}, words...), &out, &out, Build{}); code != exit.Done {
		t.Fatalf("exit code %d: %s", code, &out)
	}
	for line := range strings.Lines(out.String()) {
		if word, _, isWord := strings.Cut(line, "\t"); isWord {
			found = append(found, word)
		}
	}
	return found
}

func TestCompletionParsesTheLineLikeTheCommand(t *testing.T) {
	for line, want := range map[string]string{
		"node dr":                         "drain",
		"node drain --ti":                 "--timeout",
		"node frob ":                      "",
		"frob ":                           "",
		"ps -o ":                          "table json",
		"ps --output=":                    "--output=table --output=json",
		"ps --output json --outp":         "", // already set
		"run --env A=B --en":              "--env",
		"run --restart never --restart":   "",
		"run --count 2 --on-partition st": "stop",
		"run x.wasm -- --res":             "", // an argument of the guest
		"agent --log-level w":             "warn",
		"agent --join x ":                 "",
		"provider start k":                "kv",
		"provider start kv --backend re":  "redis:// rediss://",
		"help operator sn":                "snapshot",
		"sql -o ":                         "table json csv",
		"sql --du":                        "--dump",
		"completion z":                    "zsh",
		"__comp":                          "", // hidden
		"ps --he":                         "--help",
	} {
		words := strings.Split(line, " ")
		if got := strings.Join(propose(t, words...), " "); got != want {
			t.Errorf("suggestions for %q are %q, want %q", line, got, want)
		}
	}
}

// The prompt must neither hang nor show errors.
func TestCompletionGivesUpOnUnresponsiveNode(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close() // it never accepts a connection
	for _, addr := range []string{silent.Addr().String(), "127.0.0.1:1", "nowhere"} {
		var out, errs bytes.Buffer
		code := Main([]string{"wasmatrix", "__complete", "logs", "--addr", addr, "w"}, &out, &errs, Build{})
		if code != 0 || out.Len()+errs.Len() > 0 {
			t.Errorf("%s: exit code %d, %q, %q", addr, code, out.String(), errs.String())
		}
	}
}
