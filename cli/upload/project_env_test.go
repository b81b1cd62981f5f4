package upload

import (
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// dotenv-safe and dotenv-defaults read such files at each start.
func TestTemplatesOfEnvFilesTravel(t *testing.T) {
	req := newProject(t)
	const want = ".env.defaults .env.example .env.production.sample .example.env dist/main.js"
	writeTo(t, req, want, "PIN=")
	writeTo(t, req, ".env.example.local .env.example.com .env.sample~ .env.dist api.example.env defaults.env", "PIN=sesame")
	wantPacked(t, req, want)
}

func TestDefaultThatIsSwitchedOffStaysOff(t *testing.T) {
	req := newProject(t)
	writeTo(t, req, ".env.defaults", "OFF=1\nSET=1\nPIN=1\nKEPT=1")
	writeTo(t, req, ".env", "OFF=\nSET=\nPIN=sesame\nc2VzYW1lIDE=")
	p := project{dir: req.Project, own: []projectFile{{name: ".env.defaults"}}}
	got, err := p.switchedOff(".env", &pb.InstanceSpec{Env: map[string]string{"SET": "2"}})
	if want := "OFF=\n"; string(got) != want || err != nil {
		t.Errorf("got %q and %v, want %q", got, err, want)
	}
}
