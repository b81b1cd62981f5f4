package top

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/cli/clitest"
)

func TestMain(m *testing.M) {
	clitest.UseUTC()
	m.Run()
}
