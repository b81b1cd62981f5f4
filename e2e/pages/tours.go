package pages

// tours are the pages with commands, in an order in which a new user can follow them. Each tour
// begins on three new hosts. Its later pages use the cluster that the first one has set up.
var tours = [][]string{
	{"README.md"},
	{
		"docs/reference/by-hand.md", "docs/reference/apps.md", "docs/reference/guests.md", "docs/reference/capabilities.md",
		"docs/reference/events.md", "docs/reference/http-api.md", "docs/reference/building-guests.md",
		"docs/reference/sql-drivers.md", "examples/README.md", "docs/reference/http.md", "docs/reference/install.md",
		"docs/reference/operations.md", "docs/reference/upgrading.md", "docs/reference/snapshots.md",
	},
}

// Guide has the pages of docs/guide that build on each other, in their order. They need SSH, DNS
// and S3, so package sshhosts follows them.
var Guide = []string{
	"install.md", "first-app.md", "cluster.md", "deploy.md", "domain.md", "secrets.md", "data.md", "jobs.md",
	"your-server.md", "files.md", "traffic.md", "spin-and-wasmcloud.md", "team.md", "ci.md", "previews.md", "logs.md",
	"alerts.md", "undo.md", "backup.md", "upgrade.md", "lost-host.md", "lost-cluster.md",
}

// downloading are the pages of docs/guide that download packages. Tests in e2e follow each on a
// cluster of its own.
var downloading = []string{"pocketbase.md", "nextjs.md", "rust.md"}

// elsewhere lists the commands that don't run here, and why. The expressions match the page, the
// section and the command.
var elsewhere = []struct{ commands, why string }{
	{`: make (demo|test)\b`, "CI runs it"},
	{`^README.md, : git clone `, "the hosts start in a copy of this checkout"},
	{`: make build$`, "it built the binary under test"},
	{`: nats (request|sub) `, "make setup doesn't install it; TestNATSClientsNeedAToken signs in the same way"},
	{`^docs/reference/building-guests.md, Components for HTTP: `, "it downloads compilers, so make large runs it"},
	{`^docs/reference/sql-drivers.md, Components: `, "it downloads compilers, so make large runs it"},
	{`^docs/reference/building-guests.md, .*: (npm|tools-js/)`, "it downloads a compiler"},
	{`^examples/README.md, .*(api.example.com|sky blue)`, "it needs the API of a language model; tests in runtime simulate one"},
	{`^examples/README.md, .*fetcher`, "it needs the internet"},
	{`^(docs/reference/guests|examples/README).md, .*site.wasm`, "README.md runs it, and compiling it takes long"},
	{`^(docs/reference/guests|examples/README).md, .*notes`, "tests in runtime run it, and compiling it takes long"},
	{`^examples/README.md, .*(workers.wasm|producer)`, "docs/reference/capabilities.md runs it, and compiling it takes long"},
	{`^docs/reference/install.md, (Release archive|Packages|systemd|Ansible|Nomad|Containers): `,
		"it needs a release, systemd or another program; tests in deploy use these files"},
	{`: sudo systemctl `, "the hosts have no systemd; e2e/systemd_linux_test.go simulates it"},
	{`: sudo wasmatrix operator recover$`, "the cluster has its quorum; e2e/recovery_test.go takes it away"},
	{`: sudo wasmatrix agent .*--ingress-tls `, "it needs certificates; e2e/https_test.go makes some"},
	{`: sudo wasmatrix agent .*--etcd-`, "it needs an etcd; e2e/mirror_test.go starts one"},
}
