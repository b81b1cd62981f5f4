package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// figure is a group of measurements.
type figure struct {
	name    string
	measure func(*bench)
}

// group returns the part of the name before a slash. Figures of a group share a table.
func (f figure) group() string {
	group, _, _ := strings.Cut(f.name, "/")
	return group
}

// isIn reports whether a list with commas is "all", or names the figure or its group.
func (f figure) isIn(list string) bool {
	return slices.ContainsFunc(strings.Split(list, ","), func(name string) bool {
		return name == "all" || strings.HasPrefix(f.name+"/", name+"/")
	})
}

// usual has the figures by which users choose. They take less than 20 minutes on two cores.
const usual = "work/go,work/scripts,process,appends,binary,start,deploy,failover,loss," +
	"capability,sql/calls,sql/bulk,queues,blobs/download"

const neighbors = "neighbours" //nolint:misspell // the name for -only

var figures = []figure{
	{"rented/pocketbase", rentedHosts},
	{"rented/commits", oneConnection},
	{"rented/deploys", badDeploys},
	{"outages/lasting", outages},
	{"outages/short", interruptions},
	{"work/go", workInGo},
	{"work/plain", workInPlainGo},
	{"work/javascript", workInJavaScript},
	{"work/scripts", speedOfScripts},
	{"work/gain", speedOfFrameworks},
	{"work/pbkdf2", deriveKeys},
	{"work/frameworks", renderPages},
	{"work/libraries", useLibraries},
	{"work/rust", workInRust},
	{"work/python", workInPython},
	{"work/engines/go", goInEngines},
	{"work/engines/rust", rustInEngines},
	{"work/engines/python", pythonInEngines},
	{"work/engines/javascript", javaScriptInEngines},
	{"streams", eventStreams},
	{"websockets", webSockets},
	{"process", processes},
	{"copies", copiesOfAProcess},
	{"pictures", pictures},
	{"wasi/speed", wasiServers},
	{"wasi/power", wasiLosesPower},
	{"process/poll", restartBesidePoll},
	{"appends", appendToLogs},
	{"uploads", besideUploads},
	{"heads", longHeads},
	{"pocketbase", pocketBase},
	{"binary", binarySize},
	{"idle", idleNodes},
	{"start", startCached},
	{"journal", journalCost},
	{"slow-disk", slowJournal},
	{"count", countThousand},
	{"deploy", deployHundred},
	{"init", initGoApp},
	{"schedules", manySchedules},
	{"density", tenThousandIdle},
	{"failover", leaderKilled},
	{"voters", voterLost},
	{"restarts", rollingRestart},
	{"loss", hostLost},
	{"loss-local", hostLostLocal},
	{"power", powerCycle},
	{"ssh", overSSH},
	{"rebuild", rebuildFacts},
	{"agents", manyAgents},
	{"growth", growth},
	{"hosts", manyHosts},
	{"hosts-crowd", crowdedHosts},
	{"hosts-powercut", restartedHosts},
	{"hosts-starved", starvedHosts},
	{"engines", besideEngines},
	{"capability", capabilityCalls},
	{"keys", manyKeys},
	{"sql/calls", sqlCalls},
	{"sql/followers", sqlFollowers},
	{"sql/bulk", sqlBulk},
	{"sql/slow", sqlSlow},
	{"sql/large", sqlLarge},
	{"sql/tenants", sqlTenants},
	{"sql/against", sqlAgainst},
	{"sql/binary", binarySize},
	{"distance", distance},
	{"backup/inserts", backupInserts},
	{"backup/restore", backupRestore},
	{"backup/month", backupMonth},
	{"backup/clone", cloneApp},
	{"backup/objects", restoreObjects},
	{"backup/history", historyOfKeys},
	{neighbors + "/transaction", besideLargeTransaction},
	{neighbors + "/clients", besideManyClients},
	{neighbors + "/voter", catchingUp},
	{"blobs/download", blobDownload},
	{"blobs/upload", blobUpload},
	{"blobs/memory", blobMemory},
	{"blobs/s3/cached", cachedBlobs},
	{"blobs/s3/large", beyondDisks},
	{"queues", queues},
	{"objects/calls", callObject},
	{"objects/memory", keepObjects},
	{"objects/sockets", keepSockets},
	{"objects/many", loseObjects},
	{"components", components},
	{"http", httpRequests},
	{"http-javascript", starlingMonkey},
	{"apps/script/first", startFirstScript},
	{"apps/script/dev", editScriptInDev},
	{"apps/script/memory", runMoreScripts},
	{"apps/script/large", deployLargeBundle},
	{"apps/script/node", serveBesideNode},
	{"apps/project/deploy", redeployProjects},
	{"apps/project/bundle", compareProjectToBundle},
	{"apps/first", startFirstApp},
	{"apps/update", updateApps},
	{"apps/dev", editInDev},
	{"apps/loss", loseAppsHost},
	{"apps/memory", runMoreApps},
	{"apps/ahead", compileMeanwhile},
	{"http-idle", idleRoutes},
	{"http-update", httpUpdate},
	{"http-static", staticFiles},
	{"https", httpsCost},
	{"security", securityCost},
	{"page/status", statusPage},
	{"page/console", consolePages},
	{"logs/cost", costOfLogs},
	{"logs/search", searchLogs},
	{"logs/alert", alertOfLostQuorum},
	{"metering", metering},
	{"spinners", spinningGuests},
}

func main() {
	only := flag.String("only", usual, "comma-separated `figures` to measure, or all: "+names())
	rounds := flag.Int("rounds", 8, "number of times to kill a node")
	steady := flag.Duration("steady", 10*time.Minute, "how long to observe a cluster with busy guests")
	hosts := flag.Int("hosts", 100, "number of real nodes in the figures hosts and hosts-*")
	agents := flag.Int("agents", 1000, "number of simulated agents in the figure growth")
	database := flag.Int("database", 1024, "size of the database in the figures sql/large and backup, in `MiB`")
	commits := flag.Int("commits", 1_000_000, "number of later commits in the figure backup")
	keys := flag.Int("keys", 1_000_000, "number of keys in the figure keys")
	tenants := flag.Int("tenants", 100_000, "number of databases in the figures sql/tenants and objects/many")
	versions := flag.Int("versions", 20, "`number` of versions that the figure pocketbase deploys")
	blobMiB := flag.Int("blob", 5120, "size of the data in the figures blobs/memory and blobs/s3/large, in `MiB`")
	against := flag.String("against", "", "`binary` of another version, for the figures that compare with one")
	disk := flag.String("serve-slow-disk", "", "internal: simulate a slow disk at `MEMORY:MOUNTPOINT`")
	hello := flag.Bool("serve-hello", false, "internal: answer HTTP requests")
	files := flag.String("serve-files", "", "internal: answer them with the files in `DIR`")
	flag.Parse()
	var err error
	switch {
	case *disk != "":
		err = serveSlowDisk(*disk, os.Stdin, os.Stdout)
	case *hello:
		err = serveHello(*files)
	default:
		err = run(*only, &bench{rounds: *rounds, steady: *steady, hosts: *hosts, databaseMiB: *database, keys: *keys,
			commits: *commits, tenants: *tenants, blobMiB: *blobMiB, against: *against, agents: *agents, versions: *versions})
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(only string, b *bench) error {
	root, err := rig.Root()
	if err != nil {
		return err
	}
	binary := filepath.Join(root, "bin", "wasmatrix")
	b.root, b.product = root, rig.NewProduct(binary)
	if _, err := os.Stat(binary); err != nil {
		return fmt.Errorf("%w: run `make build` first", err)
	}
	for name := range strings.SplitSeq(only, ",") {
		if !slices.ContainsFunc(figures, func(f figure) bool { return f.isIn(name) }) {
			return fmt.Errorf("-only: there is no figure %q; want all, or some of %s", name, names())
		}
	}
	fmt.Println(machine())
	failed, began := 0, time.Now()
	for _, f := range figures {
		if !f.isIn(only) {
			continue
		}
		fmt.Fprintf(os.Stderr, "%s: measuring %s\n", time.Since(began).Round(time.Second), f.name)
		if !b.take(f) {
			failed++
		}
	}
	b.print(os.Stdout)
	if failed > 0 {
		return fmt.Errorf("%d figures failed", failed)
	}
	return nil
}

func names() string {
	var all []string
	for _, f := range figures {
		all = append(all, f.name)
	}
	return strings.Join(all, ", ")
}
