package scaffold

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/sqltext"
)

const (
	shopService = "services:\n  db: {image: 'postgres:17'}\n  shop:\n    image: example/shop\n"
	shopImage   = nodeImage + "ENV A=0 TOKEN=example\n"
)

var composeCommon = sources{"package.json": "{}", "web.js": "", "Dockerfile": shopImage + "CMD node web"}

func TestComposeFileCompletesTheImage(t *testing.T) {
	const service = shopService
	checkImages(t, composeCommon, map[string]imageCase{
		"settings": {
			files: sources{"c.yml": "", "d.json": "", "compose.yaml": service + `    command: node web --title 'a b'
    environment: {A: 1.10, B: "${B:-2}", C: "${C}", D: }
    ports: ["80:3000"]
    volumes: ["./c.yml:/etc/c.yml:ro", /data, {type: volume, source: x, target: /srv/shop/up}, "/srv/music:/music:ro"]
    configs: [d, {source: e, target: /e}]
    healthcheck: {test: [CMD, wget, "http://127.0.0.1:3000/up"]}
volumes: {x: {}}
configs: {d: {file: d.json}, e: {content: text}}`},
			want: "the config e is no file … has no values for C, D … docker compose cp shop:/srv/shop/up ../shop-x … " +
				"volume put shop.web ../shop-x /app/up … volume put shop.web /srv/music /music … db (postgres:17) … " +
				"knows the value of TOKEN … " +
				`args: [--title, "a b"] env: A: "1.1" B: "2" C: "" PORT: "3000" … "c.yml:/etc/c.yml" - "d.json:/d" ` +
				"mkdir: [/app/up, /data, /music] … http-check: /up",
		},
		"variables for other services": {
			files: sources{
				"docker-compose.yml": service + "    environment: [DB_HOST=db, DB_USER=a, URL=pg://a@db/a, NAME=db, B=db:1, C=db]",
			},
			want: `addresses in B, C, DB_HOST, URL … env: A: "0" DB_USER: "a" NAME: "db" … app-secrets: [B, C, DB_HOST, URL] … ` +
				"deploy --env-file " + ProductionEnvFile,
		},
		"address that a script derives": {
			files: sources{
				"compose.yaml": service + "    environment: [DB_HOST=db]",
				"Dockerfile":   shopImage + `CMD test -n "$DB_HOST" && DB=pg://$DB_HOST/a exec node web`,
			},
			want: "app-secrets: [DB_HOST, DB]", not: "pg://",
		},
		"existing data": {
			files: sources{
				"compose.yaml": service + "    volumes: ['./state:/var/lib/shop']", ".gitignore": "state/",
				"state/a.db": sqltext.FileMagic,
			},
			want: "volume put shop.web ./state /var/lib/shop … ignored: state/*", not: " files: ",
		},
		"settings that nothing uses": {
			files: sources{"compose.yaml": service + "    cpus: 1\n    restart: always\n    x-own: 1\n    mem_limit: 1g"},
			want:  "without these settings of the service shop: cpus, mem_limit #",
		},
		"signal of the image": {files: sources{"Dockerfile": shopImage + "STOPSIGNAL 2\nCMD node web"}, want: "stop-signal: SIGINT"},
		"signal of the service": {
			files: sources{"Dockerfile": shopImage + "STOPSIGNAL 2\nCMD node web", "compose.yaml": service + "    stop_signal: quit"},
			want:  "stop-signal: SIGQUIT",
		},
		"time to exit":   {files: sources{"compose.yaml": service + "    stop_grace_period: 1m30s"}, want: "stop-timeout: 1m30s"},
		"no time":        {files: sources{"compose.yaml": service + "    stop_grace_period: 0s"}, want: "stop-timeout: 1s"},
		"too much time":  {files: sources{"compose.yaml": service + "    stop_grace_period: 1h"}, want: "at most … stop-timeout: 5m"},
		"another signal": {files: sources{"compose.yaml": service + "    stop_signal: SIGKILL"}, want: "the app gets SIGTERM"},
		"invalid": {
			files: sources{"compose.yaml": "services: ["}, want: "compose.yaml: yaml: line 2 … --service none ignores Compose. Nothing",
		},
		"wide aliases": {
			files: sources{"compose.yaml": "x-a: &a [" + strings.Repeat("a,", 300) + "]\nx-b: [" + strings.Repeat("*a,", 300) + "]"},
			want:  "excessive aliasing",
		},
		"without a Dockerfile": {
			files: sources{"Dockerfile": "", "package.json": `{"scripts": {"start": "node web"}}`, "compose.yaml": service},
			want:  "init reads compose.yaml only together with a Dockerfile",
		},
	})
}

func TestAppHasTheTimeZoneOfItsContainer(t *testing.T) {
	const berlin, start = "/usr/share/zoneinfo/Europe/Berlin", "\nCMD node web"
	const want = `TZ: "Europe/Berlin"`
	checkImages(t, composeCommon, map[string]imageCase{
		"link":     {files: sources{"Dockerfile": shopImage + "RUN ln -snf " + berlin + " /etc/localtime" + start}, want: want},
		"copy":     {files: sources{"Dockerfile": shopImage + "COPY --from=zones " + berlin + " /etc/localtime" + start}, want: want},
		"mount":    {files: sources{"compose.yaml": shopService + "    volumes: ['" + berlin + ":/etc/localtime:ro']"}, want: want},
		"the host": {files: sources{"compose.yaml": shopService + "    volumes: ['/etc/localtime:/etc/localtime']"}, want: "set TZ"},
		"variable": {
			files: sources{"Dockerfile": shopImage + "ENV TZ=UTC\nRUN cp " + berlin + " /etc/localtime" + start}, want: `TZ: "UTC"`,
		},
	})
}

func TestServerIsTheServiceThatComposeWouldRun(t *testing.T) {
	compose := func(services ...string) sources {
		return sources{"compose.yaml": "services:\n  " + strings.Join(services, "\n  ")}
	}
	const web = "z: {build: ., environment: [A=web]"
	checkImages(t, composeCommon, map[string]imageCase{
		"beside a profile": {files: compose("a: {build: ., profiles: [dev], ports: [80]}", web+"}"), want: `A: "web"`},
		"after a job": {
			files: compose("a: {build: ., ports: [80]}", web+", depends_on: {a: {condition: service_completed_successfully}}}"),
			want:  `A: "web"`,
		},
		"beside a worker": {files: compose("a: {build: ., command: node web -w}", web+"}"), want: `A: "web"`},
		"with a built image": {
			files: compose("a: {build: ., image: x}", "z: {image: x, environment: [A=web], expose: [80]}"), want: `A: "web"`,
		},
		"two servers":        {files: compose("a: {build: .}", web+"}"), want: "each of the services a, z may be … --service NAME"},
		"of another image":   {files: compose("shop: {build: {dockerfile: Other}}"), want: `compose.yaml is ignored … A: "0"`},
		"only with profiles": {files: compose("shop: {image: shop, profiles: [a]}"), want: "it starts no service without a profile"},
		"for development":    {files: compose(web + ", volumes: ['.:/srv/shop']}"), want: `its service z is for development … A: "0"`},
		"at the top": {
			files: sources{
				"Dockerfile": "", "docker/Dockerfile": shopImage + "CMD node web", "docker/compose.yaml": "services: {a: {image: redis}}",
				"compose.yaml": "services: {z: {build: {dockerfile: docker/Dockerfile}, environment: [A=web]}}",
			},
			want: `docker/compose.yaml is ignored … A: "web"`,
		},
		"override for development": {
			files: sources{
				"compose.yaml":          "services: {" + web + "}}",
				"compose.override.yaml": "services: {z: {command: npm run dev, environment: [A=dev]}}",
			},
			want: `compose.override.yaml is ignored: its service z is for development … A: "web"`,
		},
	})
}

// writeProject returns the directory of a project with some files.
func writeProject(t *testing.T, all ...sources) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "shop")
	var made creation
	for _, files := range all {
		for name, text := range files {
			_ = os.Remove(filepath.Join(dir, name)) // later files replace earlier ones
			if err := made.write(filepath.Join(dir, name), []byte(text)); err != nil {
				t.Fatal(err)
			}
		}
	}
	return dir
}

func TestUserCanChooseTheService(t *testing.T) {
	files := sources{
		"compose.yaml": "services: {a: {build: ., environment: [A=a]}, b: {build: ., profiles: [b], environment: [A=b]}}",
	}
	for service, want := range map[string]string{"b": `A: "b"`, "none": `A: "0"`, "c": "it has no service c, only a, b"} {
		dir := writeProject(t, composeCommon, files)
		_, err := Adopt(dir, Choices{Service: service})
		got, _ := os.ReadFile(filepath.Join(dir, "wasmatrix.yaml"))
		if err != nil {
			got = []byte(err.Error())
		}
		wantInOrder(t, string(got), want)
	}
	if _, err := Adopt(writeProject(t, composeCommon), Choices{Service: "a"}); err == nil {
		t.Error("a project without Compose has a service")
	}
}

func TestChosenDockerfileMustBeValid(t *testing.T) {
	dir := writeProject(t, composeCommon, sources{"Other": "RUN x"})
	_, err := Adopt(dir, Choices{Dockerfile: "Other"})
	wantInOrder(t, fmt.Sprint(err), "--dockerfile: Other: line 1")
}

func TestValuesOfEnvFilesReachTheAppButNotItsAppFile(t *testing.T) {
	const service, dotenv = shopService, `{"dependencies": {"dotenv": "1"}}`
	checkImages(t, composeCommon, map[string]imageCase{
		"only what Compose passes on": {
			files: sources{
				"compose.yaml": service + "    environment: [B=1, 'C=${C}', D]",
				".env":         "A=sesame\nB=sesame\nC=sesame\nD=sesame\nE=sesame\nTOKEN=sesame",
			},
			want: `env: A: "0" B: "1" TOKEN: "example" app-secrets: [C, D] omit-env: [E] … ` + ComposeEnvFile + " ignored",
			not:  "sesame",
		},
		"the app loads the rest": {
			files: sources{"compose.yaml": service + "    environment: [B=1]", ".env": "B=sesame\nE=sesame", "package.json": dotenv},
			want:  `B: "1" … app-secrets: [E] … deploy --env-file ` + ProductionEnvFile, not: "sesame",
		},
		"unless its image lacks the file": {
			files: sources{"compose.yaml": service, ".env": "E=sesame", "package.json": dotenv, ".dockerignore": ".env"},
			want:  "omit-env: [E]", not: "app-secrets",
		},
		"env_file wins over the image": {
			files: sources{"compose.yaml": service + "    env_file: settings", "settings": "A=\nTOKEN=sesame"},
			want:  `env: A: "" app-secrets: [TOKEN] … ignored: settings`, not: "sesame",
		},
		"missing env_file": {files: sources{"compose.yaml": service + "    env_file: gone"}, want: "gone is missing … Nothing was"},
		"optional env_file": {
			files: sources{"compose.yaml": service + "    env_file: [{path: gone, required: false}]"}, want: `A: "0"`, not: "gone",
		},
		"required": {
			files: sources{"compose.yaml": service + "    environment: ['TOKEN=a${T:?}']"},
			want:  `env: A: "0" app-secrets: [TOKEN] … deploy --env-file ` + ProductionEnvFile,
		},
		"in scripts, arguments, builds and notes": {
			files: sources{
				"compose.yaml": `services: {shop: {build: {context: ., args: [NPM=a b$KEY]}, environment: [KEY],
  healthcheck: {test: "curl localhost/up?k=$KEY"}}}`,
				"Dockerfile": nodeImage + "ARG NPM\nRUN npm run build\nRUN npm run build -- $NPM\nCMD ./run.sh",
				"run.sh":     "tool -p $KEY; export SIGN=x$KEY; exec node web --key=$KEY", ".env": "KEY=sesame", "package.json": viteBuild,
			},
			want: "`tool -p $KEY` … " + `NPM='a b'\"${SECRET_KEY:?}\" npm run build" args: ["--key=${SECRET_KEY}"] … ` +
				`app-secrets: [KEY, SIGN] omit-env: [SECRET_KEY] … http-check: "/up?k=${SECRET_KEY}"`,
			not: "sesame",
		},
		"argument of a build with only its name": {
			files: sources{
				"compose.yaml": "services: {shop: {build: {args: [NPM_TOKEN]}}}", ".env": "NPM_TOKEN=sesame", "package.json": viteBuild,
				"Dockerfile": nodeImage + "ARG NPM_TOKEN\nRUN npm run build\nENV B=$NPM_TOKEN\nCMD node web",
			},
			want: "${SECRET_NPM_TOKEN:?} … app-secrets: [B]", not: "sesame",
		},
		"a password that is also a name in the project": {
			files: sources{"compose.yaml": service + "    env_file: .env\n    command: node web /shop/a", ".env": "DB_PASSWORD=shop"},
			want:  "args: [/shop/a] … app-secrets: [DB_PASSWORD]",
		},
		"files of an ignored service": {
			files: sources{
				"compose.yaml": "{services: {shop: {build: ., command: nodemon, env_file: vars}}, secrets: {pw: {file: pw.txt}}}",
				"vars":         "A=1", "pw.txt": "",
			},
			want: "ignored: pw.txt vars", not: "omit-env",
		},
		"a fresh clone": {
			files: sources{"compose.yaml": service + "    ports: ['${P:?}:80']"}, want: "check whether .env must set them: P",
		},
		"no quotes fit": {
			files: sources{"compose.yaml": service + "    env_file: .env", ".env": "A=\"'\\n`\\n\\\"\\nx\""},
			want:  "no env file can hold the value of A",
		},
	})
}
