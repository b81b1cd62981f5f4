package scaffold

import (
	"maps"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/builder/dockerfile"
)

// imageCase is a project, parts of what init writes for it, and what it must not write.
type imageCase struct {
	files     sources
	want, not string
}

func checkImages(t *testing.T, common sources, cases map[string]imageCase) {
	t.Helper()
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			files := maps.Clone(common)
			maps.Copy(files, c.files)
			got := adoptFiles(t, files)
			if wantInOrder(t, got, c.want); c.not != "" && strings.Contains(got, c.not) {
				t.Errorf("%s is in\n%s", c.not, got)
			}
		})
	}
}

const (
	nodeImage = "FROM node\nWORKDIR /srv/shop\nCOPY . .\n"
	viteBuild = `{"scripts": {"build": "vite build"}}`
	goStage   = "FROM golang AS go\nWORKDIR /s\nCOPY . .\n"
	goServer  = "RUN go build -o /shop .\nFROM alpine\nCOPY --from=go /shop /shop\nCMD /shop\n"
	uiStage   = "FROM node AS ui\nWORKDIR /ui\nCOPY ui .\nRUN npm ci && npm run build\n"
)

func TestNodeServerStartsAsInItsImage(t *testing.T) {
	common := sources{
		"package.json": `{"scripts": {"start": "node other", "dev": "nodemon web", "prod": "node web --prod"}}`,
		"web.js":       "", "other.js": "",
	}
	checkImages(t, common, map[string]imageCase{
		"settings": {
			files: sources{"Dockerfile": nodeImage + "ENV DB=file:/srv/shop/db/a PATH=/x\nVOLUME /data\nEXPOSE 81\n" +
				"HEALTHCHECK CMD curl -f http://localhost:81/up\nCMD node web -c /srv/shop/c"},
			want: `module: "web.js" args: [-c, /app/c] env: DB: "file:/app/db/a" PORT: "81" project: . … mkdir: [/data] … ` +
				"volume: / … http-check: /up",
		},
		"script of the package": {files: sources{"Dockerfile": nodeImage + "CMD yarn prod"}, want: `"web.js" args: [--prod]`},
		"entrypoint": {
			files: sources{
				"Dockerfile": nodeImage + `ENTRYPOINT ["./run.sh"]` + "\nCMD node web", "defaults.json": "",
				"run.sh": "[ -f /c/a.json ] || { cp defaults.json /c/a.json; node other seed; }\nnode other up\nnginx\nexec \"$@\"",
			},
			want: "run `wasmatrix exec shop.step-1 -- seed` once … `nginx` of Dockerfile's command is left out … " +
				`module: "web.js" … "defaults.json:/c/a.json" … step-1: … count: 0 … step-2: module: "other.js" args: [up]`,
		},
		"server in a subdirectory": {
			files: sources{
				"Dockerfile": uiStage + "FROM node\nWORKDIR /app\nCOPY api .\nRUN npm ci --omit=dev\n" +
					"COPY --from=ui /ui/dist public\nENV D=/app/d\nCMD npm start",
				"api/package.json": `{"scripts": {"start": "node main"}, "dependencies": {"re2": "1"}}`, "api/main.js": "",
				"ui/package.json": viteBuild,
			},
			want: `re2 can't work … module: "api/main.js" build: "(cd ui && npm install --no-save && npm run build) && ` +
				`(cd api && npm install --no-save --omit=dev)" env: D: "/app/api/d" PWD: "/app/api" … "ui/dist:/app/api/public" … ` +
				"ignored: … ui/node_modules",
		},
		"build in place of the project": {
			files: sources{
				"Dockerfile": "FROM node AS b\nWORKDIR /b\nCOPY . .\nRUN npm ci && npx tsc && npm prune --omit=dev\n" +
					"FROM node\nWORKDIR /app\nCOPY --from=b /b/dist .\nCOPY --from=b /b/node_modules node_modules\nCMD node main.js",
				".dockerignore": "dist",
			},
			want: `module: "dist/main.js" build: "npm install --no-save && npx --no-install tsc" ` +
				`env: PWD: "/app/dist" … omit-dev: true … ignored: Dockerfile other.js web.js !dist data:`,
		},
		"build without packages": {
			files: sources{
				"Dockerfile": nodeImage + "RUN pnpm i && pnpm build\nFROM node\nCOPY --from=0 /srv/shop/dist /a\nCMD node /a/m.js",
			},
			want: "ignored: … node_modules", not: "omit-dev",
		},
		"bundle of a workspace's member": {
			files: sources{
				"Dockerfile": nodeImage + "RUN pnpm i && pnpm build\nFROM node\n" +
					"COPY --from=0 /srv/shop/api/lib/m.js /a/\nCMD node /a/m.js",
				"api/package.json": "{}",
			},
			want: "ignored: … node_modules api/node_modules",
		},
		"build with the whole stage": {
			files: sources{
				"Dockerfile": nodeImage + "RUN pnpm i && pnpm build\nFROM node\nCOPY --from=0 /srv/shop /a\nCMD node /a/dist/m.js",
			},
			want: `module: "dist/m.js"`, not: "node_modules",
		},
		"build with a stage that was copied in parts": {
			files: sources{
				"Dockerfile": "FROM node\nWORKDIR /b\nCOPY package.json .\nRUN npm ci\nCOPY web.js .\nRUN npm run build\n" +
					"FROM node\nCOPY --from=0 /b /a\nCMD node /a/dist/m.js",
			},
			want: `module: "dist/m.js"`, not: "node_modules",
		},
		"build, and packages of its own": {
			files: sources{
				"Dockerfile": nodeImage + "RUN pnpm i && pnpm build\nFROM node\nWORKDIR /a\nCOPY package.json .\nRUN pnpm i --prod\n" +
					"COPY --from=0 /srv/shop/dist dist\nCMD node dist/m.js",
			},
			want: `build: "pnpm install && pnpm build" … omit-dev: true`, not: "node_modules",
		},
		"packages for development in production": {
			files: sources{"Dockerfile": nodeImage + "ENV NODE_ENV=production\nRUN npm ci --include=dev\nCMD node web"},
			want:  `build: "npm install --no-save"`, not: "omit-dev",
		},
		"first start": {
			files: sources{
				"Dockerfile": nodeImage + "CMD ./run.sh",
				"run.sh": "if [ ! -e /c.yml ] && [ ! -e db/c.yml ]; then yarn prod --to=db/c.yml; fi\n[ -f /tmp/a ] || node other\n" +
					"if [ -e db/c.yml ]; then exec node web new; else exec node web old; fi",
			},
			want: "args: [new] … step-1: … unless-exists: /app/db/c.yml step-2: … count: 0",
		},
		"link to settings that the start creates": {
			files: sources{
				"Dockerfile": nodeImage + "RUN npm ci && ln -s /c/a.json a.json\nCMD cp d.json /c/a.json && node web", "d.json": "",
			},
			want: `a second copy … code - "d.json:/app/a.json" - "d.json:/c/a.json" process`,
		},
		"image for releases in dev": {
			files: sources{"dev/build/Dockerfile": nodeImage + "CMD node web", "dev/Dockerfile": nodeImage + "CMD node other a"},
			want:  `module: "web.js"`, not: "starts a server, too",
		},
		"image for production among others": {
			files: sources{"oci/a/Dockerfile": nodeImage + "CMD node other a", "oci/prod/Dockerfile": nodeImage + "CMD node web"},
			want:  `module: "web.js"`,
		},
		"workspace whose package comes later, and a tool of its own": {
			files: sources{
				"Dockerfile": "FROM node\nWORKDIR /a\nCOPY pnpm-workspace.yaml .\nRUN pnpm i\nCOPY . .\n" +
					"RUN pnpm patch-all && pnpm other\nCMD node web",
				"pnpm-workspace.yaml": "", "package.json": `{"devDependencies": {"patch-all": "1"}}`,
			},
			want: "leaves out `pnpm other` … " + `build: "pnpm install && pnpm patch-all"`,
		},
		"example values for the build": {
			files: sources{"Dockerfile": nodeImage + "RUN cp .env.example .env && npm run build\nCMD node web", ".env.example": "A=1"},
			want:  `gets .env.example as its .env … cp ./.env.example ./.env; fi && npm run build"`,
		},
		"own values for the build": {
			files: sources{"Dockerfile": nodeImage + "RUN cp a.txt .env && npm run build\nCMD node web", "a.txt": "", ".env": ""},
			want:  "`build` uses your own file", not: "trap",
		},
		"packages that the start installs": {
			files: sources{"Dockerfile": nodeImage + "RUN npm run build\nFROM node\nCOPY web.js /a/\nCMD npm i && node /a/web.js"},
			want:  `module: "web.js"`, not: "node_modules",
		},
		"packages that only the build lacks": {
			files: sources{"package.json": `{"scripts": {"start": "node web", "build": "tsc"}, "dependencies": {"a": "1"}}`},
			want:  `build: "npm install && npm run build"`, not: "before the deploy",
		},
		"source with the name of the data": {
			files: sources{".gitignore": "/data/*", "src/data/a.json": ""}, want: "ignored: data/* data:", not: "src/data",
		},
		"highlighter":  {files: sources{"public/dockerfile.min.js": "hljs"}, want: `module: "other.js"`, not: "before FROM"},
		"of a package": {files: sources{"node_modules/a/Dockerfile": nodeImage + "CMD node web"}, want: `module: "other.js"`},
		"missing server": {
			files: sources{"Dockerfile": nodeImage + "CMD node gone.js"}, want: "gone.js is not a JavaScript file",
		},
		"script without a server": {
			files: sources{"package.json": `{"scripts": {"start": "node web & node other &"}}`}, want: "ends in no single program",
		},
		"seed of Prisma": {
			files: sources{
				"Dockerfile": nodeImage + "CMD npx prisma db seed && node web",

				"prisma.config.ts": "  migrations: {seed: 'tsx other.js all'},",
			},
			want: `step-1: module: "other.js" args: [all]`,
		},
		"desktop app with a server": {
			files: sources{"package.json": `{"scripts": {"start": "electron other.js", "server": "node web"}}`},
			want:  `from the script server … module: "web.js"`,
		},
		"member of a workspace": {
			files: sources{
				"Dockerfile": "FROM node AS b\nWORKDIR /b\nCOPY . .\nRUN pnpm i && pnpm -r build && pnpm deploy --filter api /out\n" +
					"FROM node\nWORKDIR /app\nCOPY --from=b /out .\nCMD pnpm start",
				"apps/api/package.json": `{"name": "@shop/api", "scripts": {"start": "node dist/a.js"}}`,
			},
			want: `module: "apps/api/dist/a.js" build: "pnpm install && pnpm -r build" env: PWD: "/app/apps/api"`,
		},
		"standalone build of Next.js": {
			files: sources{
				"package.json": `{"scripts": {"build": "next build"}, "dependencies": {"next": "16"}}`, "extra/a": "",
				"Dockerfile": "FROM node AS b\nWORKDIR /b\nCOPY . .\nRUN npm run build\nFROM node\nWORKDIR /app\n" +
					"COPY --from=b /b/.next/standalone ./\nCOPY --from=b /b/.next/static .next/static\nCOPY extra ./extra\n" +
					"CMD node server.js",
			},
			want: `module: ".next/standalone/server.js" … project: .next/standalone … ` +
				`code - ".next/static:/app/.next/static" - "extra:/app/extra" process`,
			not: "PWD",
		},
		"step beside a standalone build": {
			files: sources{
				"package.json": `{"scripts": {"build": "next build"}, "dependencies": {"next": "16"}}`,
				"Dockerfile": nodeImage + "RUN npm run build\nFROM node\nWORKDIR /app\nCOPY --from=0 /srv/shop/.next/standalone ./\n" +
					"COPY other.js .\nCMD node other.js && node server.js",
			},
			want: `step-1: … project: . … omit-dev: true … ignored: .next data:`,
		},
		"Next.js in a workspace": {
			files: sources{
				"apps/web/package.json": `{"scripts": {"build": "next build"}, "dependencies": {"next": "16"}}`,
				"Dockerfile": "FROM node AS p\nWORKDIR /p\nCOPY . .\nRUN turbo prune web --docker\n" +
					"FROM node AS b\nWORKDIR /b\nCOPY --from=p /p/out/json/ .\nRUN yarn workspaces focus web\n" +
					"COPY --from=p /p/out/full/ .\nRUN yarn turbo run build\n" +
					"FROM node\nWORKDIR /app\nCOPY --from=b /b/apps/web/.next/standalone ./\nCMD node apps/web/server.js",
			},
			want: `module: "apps/web/.next/standalone/apps/web/server.js" … $(pwd -P)\" && yarn install && yarn turbo run build" ` +
				`project: apps/web/.next/standalone … "apps/web/.next/static:/app/apps/web/.next/static" process`,
		},
		"settings that a program prints": {
			files: sources{"Dockerfile": nodeImage + "CMD node other >c.json && node web >log"},
			want:  "`node other` of Dockerfile's command is left out … lacks /srv/shop/c.json", not: "step-1",
		},
		"packages that the build installs": {
			files: sources{
				"Dockerfile":        nodeImage + "RUN npm ci\nCMD npx knex migrate:latest && node web",
				"package.json":      `{"dependencies": {"knex": "3"}}`,
				"package-lock.json": `{"packages": {"node_modules/knex": {"bin": {"knex": "cli.js"}}}}`,
			},
			want: `step-1: module: "node_modules/knex/cli.js"`,
		},
		"packages of a developer": {
			files: sources{"Dockerfile": nodeImage + "RUN npm ci --omit=dev && tsc\nCMD node web", "node_modules/a/a.js": ""},
			want:  `build: "npx --no-install tsc"`,
		},
		"supervisor": {
			files: sources{"Dockerfile": nodeImage + "ENV A=1\nCMD supervisord"},
			want:  `the start script stands in … module: "other.js" env: A: "1"`,
		},
		"for development": {
			files: sources{"Dockerfile": nodeImage + "ENV A=1\nCMD npm run dev"},
			want:  `for development, so this file is ignored … module: "other.js" project`,
		},
		"of other programs": {
			files: sources{
				"Dockerfile.worker": nodeImage + "CMD node web",
				"bot/Dockerfile":    nodeImage + "CMD node a", "bot/package.json": "{}", "bot/a.js": "",
			},
			want: `module: "other.js" project`,
		},
		"of another server": {
			files: sources{"Dockerfile": "FROM nginx\nENV A=1\nCMD nginx"},
			want:  `so this file is ignored … module: "other.js" project`,
		},
	})
}

func TestDockerfileFindsAServerBelowTheTop(t *testing.T) {
	checkImages(t, sources{"api/package.json": "{}", "api/web.js": ""}, map[string]imageCase{
		"at the top":        {files: sources{"Dockerfile": "FROM node\nCOPY api /a\nCMD node /a/web"}, want: `"api/web.js"`},
		"beside the server": {files: sources{"api/Dockerfile": nodeImage + "CMD node web"}, want: `"api/web.js"`},
		"of Python":         {files: sources{"Dockerfile": nodeImage + "CMD python a.py", "a.py": ""}, want: "--template python"},
	})
}

func TestBuiltFilesAreDeployedDespiteDockerignore(t *testing.T) {
	common := sources{"web.js": "", "Dockerfile": nodeImage + "RUN npm run build\nCMD node web"}
	checkImages(t, common, map[string]imageCase{
		"usual name": {
			files: sources{"package.json": `{"scripts": {"build": "x"}}`, ".dockerignore": "/dist/\nsecrets"},
			want:  "ignored: !dist data:",
		},
		"named by a script": {
			files: sources{
				"package.json":  `{"scripts": {"build": "run-s build:*", "build:css": "css -o www/a.css", "pack": "x -o secrets"}}`,
				".dockerignore": "www/*.css\nsecrets",
			},
			want: "ignored: !www/a.css data:",
		},
		"in another package": {
			files: sources{"package.json": viteBuild, "ui/package.json": viteBuild, ".dockerignore": "**/dist"},
			want:  "ignored: !dist !ui/dist data:",
		},
	})
}

func TestFrontEndOfAGoProgramIsBuilt(t *testing.T) {
	embedding := "package main\n//go:embed static"
	checkImages(t, sources{"go.mod": "module shop", "m.go": aServer, "ui/package.json": viteBuild}, map[string]imageCase{
		"mounted": {
			files: sources{"Dockerfile": uiStage + goStage + goServer + "COPY --from=ui /ui/dist/ /www/"},
			want:  `build: "(cd ui && npm install --no-save && npm run build)" … - "ui/dist:/www" process`,
		},
		"mounted after an earlier build": {
			files: sources{"Dockerfile": uiStage + goStage + goServer + "COPY --from=ui /ui/dist/* /www/", "ui/dist/a1b2.js": ""},
			want:  `code - "ui/dist:/www" process`,
		},
		"built outside of the project": {
			files: sources{"Dockerfile": strings.Replace(uiStage, "build", "build -- --outDir=/out", 1) + goStage + goServer +
				"COPY --from=ui /out /www"},
			want: `npm run build -- --outDir=out)" … "ui/out:/www"`,
		},
		"embedded": {
			files: sources{"Dockerfile": uiStage + goStage + "COPY --from=ui /ui/dist static\n" + goServer, "e.go": embedding},
			want:  `npm run build) && cp -R ./ui/dist/. ./static"`, not: " files: ",
		},
		"with the whole project": {
			files: sources{"Dockerfile": goStage + "RUN cd ui && yarn && yarn build\nRUN go build\nCMD ./shop"},
			want:  `build: "(cd ui && yarn install && yarn build)" … "ui/dist:/s/ui/dist"`,
		},
		"by make, for a finished binary": {
			files: sources{
				"Dockerfile": "FROM alpine\nCOPY shop /\nCMD /shop", "e.go": embedding,
				"Makefile": "build:\n\tnpm --prefix ui run build\n\tmv ui/dist/a.htm ui/dist/b.htm\n\tmv ui/dist static\n" +
					"\tgo build -tags ui",
			},
			want: `build: "(cd ui && npm run build) && cp -R ./ui/dist/. ./static && ` +
				`… cp ./ui/dist/a.htm ./static/b.htm" build-tags: [ui]`,
		},
		"embedded in parts": {
			files: sources{
				"Dockerfile": goStage + "RUN cd ui && yarn && yarn build\nRUN rm -rf static/dist && mkdir -p static/dist/js && " +
					"cp ui/dist/a.css static/dist && cp ui/dist/*.js static/dist/js\n" + goServer,
				"e.go": embedding, "static/a.txt": "", "ui/dist/old.js": "",
			},
			want: `mkdir -p ./static/dist && cp ./ui/dist/a.css ./static/dist/a.css && ` +
				`mkdir -p ./static/dist/js && cp -R ./ui/dist/*.js ./static/dist/js"`,
		},
		"patterns that stand for no build": {
			files: sources{
				"Dockerfile": goStage + "RUN cd ui && yarn && yarn build\nRUN mkdir /www && cp *.html build/*.js /www && " +
					"cp ui/dist/*.txt static && cp ui/dist/.*/*.md static\nRUN go build\nCMD ./shop",
				"build/key.pem": "", "static/a": "", "e.go": embedding,
			},
			want: `lacks /www/*.html, /www/*.js, /s/static/*.txt … cp './ui/dist/.*/*.md'`, not: ":/www",
		},
		"mounted in parts": {
			files: sources{
				"Dockerfile": goStage + "RUN cd ui && yarn && yarn build && mkdir /www && cp dist/*.js /www\nRUN go build\nCMD ./shop",
			},
			want: `"ui/dist:/www"`, not: "*",
		},
		"embedded by a script for releases": {
			files: sources{"e.go": "package main\n//go:embed all:web/dist", "web/dist/.gitkeep": ""},
			want:  `npm run build) && (test ! -d ./ui/dist || cp -R ./ui/dist/. ./web/dist)"`,
		},
		"in the background": {
			files: sources{"Dockerfile": goStage + "RUN npm run build:a --prefix ui & npm run build:b --prefix ui & wait\n" + goServer},
			want:  `build: "(cd ui && npm run build:a && npm run build:b)"`,
		},
		"by generators": {
			files: sources{
				"package.json": "{}", "Makefile": "GO = $(shell which go)\nbuild:\n\tnpm ci\n\t$(GO) generate ./...\n\t$(GO) build",
			},
			want: `PATH=\"$PWD/node_modules/.bin:$PATH\" go generate ./..."`,
		},
		"by generators that the image installs": {
			files: sources{"Dockerfile": goStage + "RUN go install example.com/gen@v1 && go generate ./...\n" + goServer},
			want:  `tools/bin:$PATH\" && GOBIN=\"$PWD/.wasmatrix/tools/bin\" go install example.com/gen@v1 && go generate ./..."`,
		},
		"by generators whose results the project has": {
			files: sources{
				"Dockerfile": goStage + "RUN go install example.com/gen@v1 && go generate ./...\n" + goServer,
				"g.go":       "// Code generated by gen. DO NOT EDIT.\n\npackage main",
			},
			want: "`go generate ./...`", not: "build: ",
		},
		"by one of the image's programs": {
			files: sources{"Dockerfile": goStage + "RUN go install a.io/dlv@v1 && go install -v a.io/gen/v2/...@v2.1.0\n" +
				"RUN /go/bin/gen -o /s/api && gen db drop\n" + goServer},
			want: "leaves out `gen db drop` … " + `go install a.io/gen/v2/...@v2.1.0 && gen -o api"`, not: "dlv",
		},
		"by global tools of npm": {
			files: sources{"Dockerfile": goStage + "RUN npm i -g pnpm less less-plugin-a && lessc a.less a.css\n" + goServer},
			want:  `npm_config_prefix=\"$PWD/.wasmatrix/tools\" && npm install -g less && npm install -g less-plugin-a && lessc a.less`,
			not:   "pnpm",
		},
		"without the downloads of packages": {
			files: sources{"Dockerfile": strings.Replace(uiStage, "RUN", "ENV A_SKIP_DOWNLOAD=1 B=1\nRUN", 1) + goStage + goServer +
				"COPY --from=ui /ui/dist /www"},
			want: `build: "export A_SKIP_DOWNLOAD=1 && (cd ui && npm install`,
		},
		"with packages that no step installs": {
			files: sources{
				"Dockerfile":      goStage + "RUN cd ui && npm run build\n" + goServer,
				"ui/package.json": `{"devDependencies": {"vite": "1"}}`,
			},
			want: `build: "(cd ui && npm install && npm run build)"`,
		},
		"embedded with a tag": {
			files: sources{
				"Dockerfile": uiStage + goStage + "COPY --from=ui /ui/dist static\n" + strings.Replace(goServer, "-o", "-tags ui -o", 1),
				"e.go":       "//go:build ui\n\n" + embedding,
			},
			want: `cp -R ./ui/dist/. ./static" build-tags: [ui]`,
		},
		"embedded with a tag of GoReleaser": {
			files: sources{
				"Dockerfile": "FROM alpine\nCOPY shop /\nCMD /shop", "e.go": "//go:build ui\n\npackage main\n//go:embed ui/dist",
				".goreleaser.yml": "builds: [{flags: ['-tags=ui,netgo', '-ldflags={{ .A }}']}, {goos: [darwin], tags: [mac]}]",
			},
			want: `npm run build)" build-tags: [ui]`, not: "go build",
		},
		"with settings of GoReleaser that are no lists": {
			files: sources{".goreleaser.yml": "builds: [{flags: -tags=ui, ldflags: -s -X main.mode=live}]"},
			want:  "build-tags: [ui] build-variables: [main.mode=live]",
		},
		"by the script that writes it": {
			files: sources{
				"ui/package.json": `{"scripts": {"build": "vite build", "release": "vite build --outDir=../static"}}`,
				"e.go":            embedding, "static/index.html": "a placeholder",
			},
			want: "npm run release)",
		},
		"step": {
			files: sources{"Dockerfile": goStage + goServer + "WORKDIR /d\nCMD /shop migrate && exec /shop web"},
			want:  `args: [web] … step-1: module: "." args: [migrate] env: PWD: "/d" … release-step`,
		},
	})
}

func TestStepOfAFirstStartWaitsForTheUserIfItsFileMayNeverAppear(t *testing.T) {
	for _, image := range []string{
		nodeImage + "CMD if [ ! -f /d/key ]; then openssl rand -out /d/key 32; node a --reset; fi",
		nodeImage + "CMD if [ ! -f /d/done ]; then node a --reset; date | tee /d/done; fi",
		nodeImage + "CMD if [ ! -f /d/a.db ]; then node a migrate; node a seed; fi",
		nodeImage + "CMD if [ ! -f /d/a.yml ] && [ ! -f /d/a.json ]; then node a; fi",
		nodeImage + "CMD [ -f /run/a ] || node a",
		"FROM node\nCOPY . .\nCMD [ -f a.json ] || node a.js a.json",
	} {
		got := adoptFiles(t, sources{"package.json": "{}", "a.js": "", "Dockerfile": image + "; node a web"})
		if !strings.Contains(got, "count: 0") || strings.Contains(got, "unless-exists") {
			t.Errorf("%s\ngives %s", image, got)
		}
	}
}

func TestDockerfileFindsAGoProgramBelowAFrontEnd(t *testing.T) {
	checkImages(t, sources{"package.json": viteBuild, "core/go.mod": "module shop", "core/m.go": aServer}, map[string]imageCase{
		"that it starts": {
			files: sources{"Dockerfile": "FROM golang\nWORKDIR /s\nCOPY core .\nRUN go build -o shop\nCMD ./shop"},
			want:  `module: "./core"`,
		},
		"that only starts node": {
			files: sources{"Dockerfile": nodeImage + "RUN go build -C core -o /run\nCMD /run node web", "web.js": ""},
			want:  "found no server",
		},
		"that is only a tool": {
			files: sources{"Dockerfile": nodeImage + "RUN go build -C core -o shop\nCMD node web", "web.js": ""},
			want:  `module: "web.js"`,
		},
	})
}

func TestExampleValuesOfABuildDoNotStay(t *testing.T) {
	for build, want := range map[string]string{"true": "", "false": "", "kill $$; sleep 1": "", "echo A=mine >.env": "A=mine\n"} {
		p := &project{dir: t.TempDir()}
		if err := os.WriteFile(p.local("an example"), []byte("A=1\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		p.lendEnvFile(dockerfile.Copy{From: "an example", To: ".env"})
		shell := exec.CommandContext(t.Context(), "sh", "-c", p.builds[0].text+" && cat .env && "+build)
		shell.Dir = p.dir
		seen, _ := shell.Output()               // some of the builds fail
		left, _ := os.ReadFile(p.local(".env")) // it is missing after most
		if string(seen) != "A=1\n" || string(left) != want {
			t.Errorf("%s sees %q, and leaves %q", build, seen, left)
		}
	}
}

func TestFilesOfAGoImage(t *testing.T) {
	common := sources{"go.mod": "module shop", "m.go": aServer, "i18n/e.go": "package i"}
	for _, language := range "abcdefghi" {
		common["i18n/"+string(language)+".yml"] = ""
	}
	const translations = "COPY i18n/*.yml /data/i18n/\n"
	checkImages(t, common, map[string]imageCase{
		"all of a directory": {
			files: sources{"Dockerfile": goStage + goServer + translations}, want: `code - "i18n:/data/i18n" process`,
		},
		"most of a directory": {
			files: sources{"Dockerfile": goStage + goServer + translations, "i18n/key.pem": ""},
			want:  `"i18n/a.yml:/data/i18n/a.yml" … "i18n/i.yml:/data/i18n/i.yml" process`,
		},
		"from the archive of a release": {
			files: sources{
				"Dockerfile": "FROM alpine AS a\nRUN curl https://example.com/a | tar x\nFROM alpine\nCOPY --from=a /shop /shop\n" +
					"COPY --from=a /config /config\nCOPY --from=a /i18n /i18n\nCOPY --from=a /conf /conf\n" +
					"COPY --from=a /public /public\nCMD /shop",
				"config/a.yml": "", "conf/key": "", ".gitignore": "conf", "public/a": "", ".dockerignore": "public",
			},
			want: `the project's config instead … lacks /i18n, /conf, /public; … code - "config:/config" process`,
		},
		"variables of the linker": {
			files: sources{
				"Dockerfile": goStage + strings.Replace(goServer, "-o", `-ldflags="-X main.a=0 -X main.a=1 -X=x/y.b=$(date) -X main.d=$D \
					-X 'main.c=2 3'" -o`, 1),
			},
			want: `values of y.b, main.d; … build-variables: [main.a=1, "main.c=2 3"]`,
		},
		"command without a subcommand": {
			files: sources{"Dockerfile": goStage + goServer, "c.go": `package main; var c = Command{Use: "serve"}`},
			want:  `module: "."`, not: "args",
		},
		"only an entrypoint": {
			files: sources{
				"Dockerfile": goStage + strings.Replace(goServer, "CMD", "ENTRYPOINT", 1),
				"c.go":       `package main; var c = Command{Use: "serve"}`,
			},
			want: "serve is a guess … args: [serve]",
		},
		"computed flags": {
			files: sources{"Dockerfile": goStage + strings.Replace(goServer, "-o", "$(flags) -o", 1)}, want: "computes build tags",
		},
		"finished binary of another name": {
			files: sources{"docker/Dockerfile": "FROM scratch\nCOPY brand /\nENV A=1\nCMD /brand"},
			want:  `A: "1"`,
		},
		"first start outside of the volume": {
			files: sources{
				"Dockerfile": goStage + goServer + "VOLUME /data\nCMD [ -f /etc/a.yml ] || /shop init /etc/a.yml; /shop -c /etc/a.yml",
			},
			want: "volume: / … unless-exists: /etc/a.yml", not: "it names",
		},
	})
}

func TestBuildChangesNothingOutsideOfTheProject(t *testing.T) {
	for run, want := range map[string]string{
		"npm i -g pnpm":                      "leaves out `npm i -g pnpm`",
		"npm config set a b":                 "leaves out `npm config set a`",
		"yarn config set a b":                "leaves out `yarn config set a`",
		"npx browser db drop":                "leaves out `npx browser db drop`",
		"yarn browser clean":                 "leaves out `yarn browser clean`",
		"node_modules/.bin/rimraf src":       "leaves out `node_modules/.bin/rimraf src`",
		"yarn browser --write .":             "leaves out `yarn browser .`",
		"yarn config delete a":               "leaves out `yarn config delete a`",
		"python3 web.js":                     "leaves out `python3 web.js`",
		"npm i -g terser && terser web.js":   "leaves out `npm i -g terser`, `terser web.js`",
		"go install a.io/dbm@v1 && dbm up":   "`dbm up`",
		"npm i -g https://t@a.io/gen && gen": "`gen`",
		"git clean -fd && gzip web.js":       "leaves out `git clean`, `gzip web.js`",
		"node web.js & sleep 1":              "leaves out `node web.js`",
		"pnpm setup":                         "leaves out `pnpm setup`",
		"curl https://example.com/a | sh":    "leaves out `curl https://example.com/a`, `sh`",
		"npx browser install":                "leaves out `npx browser install`",
		"npx stranger":                       "leaves out `npx stranger`",
		"npm run db:migrate && npm test":     "leaves out `npm run db:migrate`, `npm test`",
		"npx tsc --outDir /usr/lib/a":        "leaves out `npx tsc /usr/lib/a`",
		"npx tsc -o../a":                     "leaves out `npx tsc`",
		"npx tsc --outDir=../a":              "leaves out `npx tsc`",
		"npx tsc --baseDir /a":               "leaves out `npx tsc /a`",
		"cd /opt && npm install":             "leaves out `npm install`",
		"apk add curl=8.1 ffmpeg":            "it installs ffmpeg;",
		"rm -rf /etc/a old && cp web.js /a":  `"web.js:/a"`,
	} {
		got := adoptFiles(t, sources{
			"package.json": `{"dependencies": {"browser": "1", "config": "1"}}`, "web.js": "",
			"Dockerfile": nodeImage + "RUN " + run + "\n" +
				"CMD node web",
		})
		if wantInOrder(t, got, want); strings.Contains(got, "build: ") {
			t.Errorf("%s is repeated: %s", run, got)
		}
	}
	wantInOrder(t, adoptFiles(t, sources{
		"package.json": "{}", "web.js": "", "c.example.js": "", "d.js": "mine", "e.js": "",
		"Dockerfile": nodeImage + "ENV DATABASE_PATH=/data/a DB=file:/data/a BASE_URL=/a\n" +
			"RUN cp c.example.js c.js && cp c.example.js d.js && cp c.example.js e.js\n" +
			"RUN npm ci --cache /x && tsc --outDir /srv/shop/lib\nCMD node web",
	}), "it replaces d.js with c.example.js before a build, but `build` keeps your file app: … "+
		`build: "npm install --no-save && (test -e ./c.js || (cp ./c.example.js ./c.js)) && `+
		`BASE_URL=/a npx --no-install tsc --outDir lib"`)
}

func TestNodeAppHasOnlyTheFilesOfItsImage(t *testing.T) {
	const top, start = "FROM node\nWORKDIR /app\n", "\nCMD node web"
	common := sources{
		"package.json": viteBuild, "web.js": "", "config/default.json": "", "config/local.json": "", "assets/a.css": "",
	}
	checkImages(t, common, map[string]imageCase{
		"all": {files: sources{"Dockerfile": top + "COPY . ." + start}, want: "ignored: data:"},
		"rules of the Dockerfile": {
			files: sources{
				"Dockerfile": top + "COPY . ." + start, "Dockerfile.dockerignore": "# a\nconfig\n!config/default.json\ndist",
			},
			want: "ignored: config !config/default.json data:",
		},
		"only some files are allowed": {
			files: sources{"Dockerfile": top + "COPY . ." + start, "Dockerfile.dockerignore": "*\n!*.js"},
			want:  "ignored: * !*.js !node_modules !package.json !web.js data:",
		},
		"excluded": {
			files: sources{"Dockerfile": top + "COPY --exclude=**/local.json --exclude=assets . ." + start},
			want:  "ignored: **/local.json assets data:",
		},
		"excluded before a build": {
			files: sources{"Dockerfile": top + "COPY --exclude=config --exclude=**/dist . .\nRUN npm run build" + start},
			want:  "ignored: config data:",
		},
		"removed in an earlier stage": {
			files: sources{"Dockerfile": top + "COPY . .\nRUN rm config/l* package.json\n" + top + "COPY --from=0 /app ." + start},
			want:  "ignored: config/local.json data:",
		},
		"removed before a build": {
			files: sources{"Dockerfile": top + "COPY . .\nRUN rm -r assets config/local.json && npm run build" + start},
			want:  "ignored: config/local.json data:",
		},
		"copied again": {
			files: sources{"Dockerfile": top + "COPY --exclude=config . .\nCOPY config config/" + start}, want: "ignored: data:",
		},
		"never copied": {
			files: sources{"Dockerfile": top + "COPY package.json web.js ./\nCOPY config/default.json config/" + start},
			want:  "ignored: Dockerfile assets config/local.json data:",
		},
		"emptied before a build": {
			files: sources{"Dockerfile": top + "COPY . .\nRUN rm -r assets/* && npm run build" + start}, want: "ignored: data:",
		},
		"built in place": {
			files: sources{"Dockerfile": top + "COPY package.json web.js ./\nRUN npm run build\n" + top + "COPY --from=0 /app ." + start},
			want:  "must not read in .wasmatrixignore: Dockerfile assets config … ignored: data:",
		},
		"mounted": {
			files: sources{
				"Dockerfile": top + "COPY package.json web.js ./" + start, "pw.txt": "",
				"compose.yaml": "{services: {a: {build: ., volumes: ['./config:/app/config']}}, secrets: {pw: {file: pw.txt}}}",
			},
			want: "ignored: Dockerfile assets compose.yaml pw.txt data:",
		},
		"with a linked package": {
			files: sources{
				"Dockerfile": top + "COPY package.json web.js ./" + start, "package.json": `{"dependencies": {"a": "file:assets"}}`,
			},
			want: "must not read in .wasmatrixignore: Dockerfile assets config … ignored: data:",
		},
		"from an unknown place": {
			files: sources{"Dockerfile": top + "COPY package.json web.js ./\nCOPY --from=other /out lib" + start}, want: "ignored: data:",
		},
	})
}

func TestBuildHasToolsThatAreStartedByTheirFile(t *testing.T) {
	common := sources{"package.json": `{"devDependencies": {"@a/pack": "1"}}`, "web.js": ""}
	run := func(line string) sources { return sources{"Dockerfile": nodeImage + "RUN " + line + "\nCMD node web"} }
	checkImages(t, common, map[string]imageCase{
		"directly":  {files: run("./node_modules/@a/pack/bin/p.js -d dist"), want: "node ./node_modules/@a/pack/bin/p.js -d dist"},
		"with node": {files: run("node node_modules/@a/pack/p.js"), want: `build: "node node_modules/@a/pack/p.js"`},
		"a check":   {files: run("node node_modules/@a/pack/p.js test"), want: "leaves out", not: "build: "},
	})
}

func TestBuildHasTheProjectsOwnGenerators(t *testing.T) {
	for run, want := range map[string]string{
		"npx lingui extract":        "npx --no-install lingui extract",
		"yarn svelte-kit sync":      "yarn svelte-kit sync",
		"node_modules/.bin/a-gen a": "npx --no-install a-gen a",
		"node_modules/.bin/tsc db":  "npx --no-install tsc db",
		"python3 gen_icons.py":      "python3 gen_icons.py",
		"./gen_icons.py -o icons":   "./gen_icons.py -o icons",
	} {
		wantInOrder(t, adoptFiles(t, sources{
			"package.json": `{"devDependencies": {"@lingui/cli": "1"}, "scripts": {"check": "a && svelte-kit sync"}}`,
			"web.js":       "", "gen_icons.py": "#!/usr/bin/env python3", "Dockerfile": nodeImage + "RUN " + run + "\nCMD node web",
		}), `build: "`+want+`"`)
	}
}

func TestAppGetsTheFilesThatItsDockerfileSpellsOut(t *testing.T) {
	const file = "/etc/shop/c.ini"
	for _, c := range []struct{ base, lines, want string }{
		{"debian", `RUN echo 'a\nb' >c && echo '$A' >>c && chmod 600 c && cp c ` + file, "a\nb\n$A\n"},
		{"alpine", `RUN echo -e 'a\nb' >` + file, "a\nb\n"},
		{"alpine", `RUN printf 'a\n%s' 1 >` + file, "a\n1"},
		{"debian", "RUN cat <<'END' >" + file + "\na='$A'\nEND", "a='$A'\n"},
		{"debian", "COPY <<-END " + file + "\n\ta=1\nEND", "a=1\n"},
		{"debian", "COPY <<'END' " + file + "\n\ta=$A\nEND", "\ta=$A\n"},
		{"debian", "RUN echo 'echo 1 >" + file + "' >/w.sh && sh /w.sh", "1\n"},

		{"ubi9", `RUN echo 'a\nb' >` + file, ""},
		{"debian", `RUN bash -c "echo 'a\nb'" >` + file, ""},
		{"debian", `RUN echo 'a\"b' >` + file, ""},
		{"debian", `RUN echo -e a >` + file, ""},
		{"debian", "RUN echo a >>" + file, ""},
		{"debian", "RUN echo a$A >" + file, ""},
		{"debian", "RUN echo {a,b} >" + file, ""},
		{"debian", "RUN test -f /etc/a || echo a >" + file, ""},
		{"debian", "RUN node -v >" + file, ""},
		{"debian", "RUN echo a >" + file + "\nRUN sed -Ei s/a/b/ " + file, ""},
		{"debian", "RUN echo a >" + file + "\nCOPY web /etc/shop", ""},
		{"debian", "COPY web /etc\nRUN echo a >" + file + " && cd /etc && npm run build", ""},
		{"debian", "RUN echo a >" + file + "\nENV C=", ""},
		{"debian", "COPY <<END " + file + "\na=$A\nEND", ""},
		{"debian", `COPY ["<<END","` + file + `"]`, ""},
	} {
		dir := writeProject(t, sources{
			"go.mod": "module shop", "m.go": aServer, "web/package.json": viteBuild,
			"Dockerfile": goStage + strings.Replace(goServer, "alpine", c.base, 1) + "ENV A=1 C=" + file + "\n" + c.lines + "\n",
		})
		if _, err := Adopt(dir, Choices{}); err != nil {
			t.Fatal(err)
		}
		text, _ := os.ReadFile(dir + "/" + writtenDir + file) // some are left out
		app, _ := os.ReadFile(dir + "/wasmatrix.yaml")
		if string(text) != c.want || strings.Contains(string(app), file+":"+file) != (c.want != "") {
			t.Errorf("%s gives %q, and\n%s", c.lines, text, app)
		}
	}
}

func TestFilesBringNoIgnoredPackagesBack(t *testing.T) {
	got := adoptFiles(t, sources{
		"site/package.json": viteBuild, "site/node_modules/big/a.js": "", "api/package.json": "{}", "api/web.js": "",
		"Dockerfile": "FROM node\nCOPY site /app\nRUN cd /app && npm i && npm run build\nCOPY api /api\nCMD node /api/web.js",
	})
	if wantInOrder(t, got, "site/package.json:/app/package.json … ignored: … site/node_modules"); strings.Contains(got, `"site:`) {
		t.Errorf("got %s", got)
	}
}
