package upload

import "testing"

// dotenv-safe and dotenv-defaults read such files at each start.
func TestTemplatesOfEnvFilesTravel(t *testing.T) {
	req := newProject(t)
	const want = ".env.defaults .env.example .env.production.sample .example.env dist/main.js"
	writeTo(t, req, want, "PIN=")
	writeTo(t, req, ".env.example.local .env.example.com .env.sample~ .env.dist api.example.env defaults.env", "PIN=sesame")
	wantPacked(t, req, want)
}
