package pages

// tours are the pages with commands, in an order in which a new user can follow them. Each tour
// begins on three new hosts. Its later pages use the cluster that the first one has set up.
var tours = [][]string{
	{"README.md"},
	{
		"docs/getting-started.md", "docs/apps.md",
		"docs/guests.md", "docs/capabilities.md", "docs/events.md", "docs/http-api.md", "docs/building.md",
		"docs/sql-guests.md",
		"examples/README.md", "docs/http.md", "docs/install.md", "docs/operations.md", "docs/upgrading.md", "docs/backups.md",
	},
}

// guides are the pages that download packages. Tests in e2e follow each on a cluster of its own.
var guides = []string{"docs/pocketbase.md", "docs/nextjs.md"}

// elsewhere lists the commands that don't run here, and why. The expressions match the page, the
// section and the command.
var elsewhere = []struct{ commands, why string }{
	{`: make (demo|test)\b`, "CI runs it"},
	{`^README.md, : git clone `, "the hosts start in a copy of this checkout"},
	{`: make build$`, "it built the binary under test"},
	{`: nats (request|sub) `, "make setup doesn't install it; TestNATSClientsNeedAToken signs in the same way"},
	{`^docs/building.md, Components for HTTP: `, "it downloads compilers, so make large runs it"},
	{`^docs/getting-started.md, .*: wasmatrix dev$`, "README.md runs it, and compiling it takes long"},
	{`^docs/sql-guests.md, Components: `, "it downloads compilers, so make large runs it"},
	{`^docs/building.md, .*: (npm|tools-js/)`, "it downloads a compiler"},
	{`^examples/README.md, .*(api.example.com|sky blue)`, "it needs the API of a language model; tests in runtime simulate one"},
	{`^examples/README.md, .*fetcher`, "it needs the internet"},
	{`^(docs/guests|examples/README).md, .*site.wasm`, "README.md runs it, and compiling it takes long"},
	{`^(docs/guests|examples/README).md, .*notes`, "tests in runtime run it, and compiling it takes long"},
	{`^examples/README.md, .*(workers.wasm|producer)`, "docs/capabilities.md runs it, and compiling it takes long"},
	{`^docs/install.md, (Release archive|Packages|systemd|Ansible|Nomad|Containers): `,
		"it needs a release, systemd or another program; tests in deploy use these files"},
	{`: sudo systemctl `, "the hosts have no systemd; e2e/systemd_linux_test.go simulates it"},
	{`: sudo wasmatrix operator recover$`, "the cluster has its quorum; e2e/recovery_test.go takes it away"},
	{`: sudo wasmatrix agent .*--ingress-tls `, "it needs certificates; e2e/https_test.go makes some"},
	{`: sudo wasmatrix agent .*--etcd-`, "it needs an etcd; e2e/mirror_test.go starts one"},
}
