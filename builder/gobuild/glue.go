package gobuild

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest"
	"github.com/wasmatrix/wasmatrix/internal/listeners"
	"github.com/wasmatrix/wasmatrix/sdk"
)

const (
	sdkPath   = "github.com/wasmatrix/wasmatrix/sdk/go"
	guestPath = "github.com/wasmatrix/wasmatrix/builder/gobuild/guest"
	// listenersPath is a package that guests share with nodes.
	listenersPath = "github.com/wasmatrix/wasmatrix/internal/listeners"

	// addedDir is the directory that the main module gets, and addedFile the file that each of its
	// packages gets.
	addedDir  = "wasmatrix_overlay"
	addedFile = "wasmatrix_overlay.go"
)

// The files of package glue. A program gets only those for packages that it contains anyway.
const (
	timeGlue = `package glue

import (
	"syscall"
	"time"
	_ "time/tzdata" // guests have no /usr/share/zoneinfo
)

// Go ignores TZ on wasip1.
func init() {
	name, _ := syscall.Getenv("TZ")
	if zone, err := time.LoadLocation(name); err != nil {
		print("wasmatrix: note: the local time is UTC, because of TZ: " + err.Error() + "\n")
	} else if zone != time.UTC {
		time.Local = zone
	}
}
`
	netGlue = `package glue

import (
	"net"

	"` + guestPath + `/network"
)

func init() { net.WasmatrixDial, net.WasmatrixListen = network.Dial, network.Listen }
`
	clientGlue = `package glue

import (
	"net/http"

	"` + guestPath + `/client"
)

func init() { http.WasmatrixRoundTrip = client.RoundTrip }
`
	serverGlue = `package glue

import (
	"crypto/tls"
	"net/http"

	"` + guestPath + `/server"
)

func init() {
	http.WasmatrixServe, tls.WasmatrixListener = server.Serve, server.Secure
	server.Prepare()
}
`
	commandGlue = `package glue

import (
	"net"
	"net/http"
)

func init() {
	http.WasmatrixServe = func(_ *http.Server, l net.Listener) {
		println("wasmatrix: the server on", l.Addr().String(), "gets no requests without a route, such as --http /")
	}
}
`
)

// mainGlue is added to package main of a server.
const mainGlue = `package main

import wasmatrixServer "` + guestPath + `/server"

func init() { wasmatrixServer.Main = main }
`

// addGlue adds our packages to the main module. All of the user's packages import them, so that the
// hooks are set before their init functions run.
func addGlue(tool *toolchain, files overlay, p *program, kind Kind) error {
	serves, process := kind == Server, kind == Process
	imports := importsFor(tool, p.hasSDK)
	_, sdkDir := tool.added("sdk")
	_, guestDir := tool.added("guest")
	_, listenersDir := tool.added("listeners")
	err := errors.Join(files.addTree(sdkDir, sdk.Go, "go", imports), files.addTree(guestDir, guest.Source, ".", imports),
		files.addTree(listenersDir, listeners.Source, ".", imports))
	if err != nil {
		return tool.failed(err)
	}
	runsMain := serves && !p.handles
	if runsMain && !p.imports("net/http") {
		return invalid("%s has a route, but no http.Server: other servers need `process: true`", tool.shown)
	}
	gluePath, glueDir := tool.added("glue")
	files[filepath.Join(glueDir, "glue.go")] = "package glue\n"
	for _, part := range []struct {
		name, source string
		needed       bool
	}{
		{"time.go", timeGlue, p.imports("time") && !p.handles},
		{"net.go", netGlue, p.imports("net") && !process},
		{"client.go", clientGlue, p.imports("net/http") && !process},
		{"transport.go", transportGlue, p.imports("net/http") && process},
		{"server.go", serverGlue, runsMain},
		{"command.go", commandGlue, p.imports("net/http") && kind == Command},
		{"process.go", processGlue, process},
		{"sockets.go", socketsGlue, process},
		{"signal.go", signalGlue, process && p.imports("os/signal")},
		{"roots.go", rootsGlue, process && p.imports("crypto/x509")},
		{"sqlite.go", sqliteGlue, process && p.imports("database/sql")},
	} {
		if part.needed {
			files[filepath.Join(glueDir, part.name)] = imports.Replace(part.source)
		}
	}
	for _, pkg := range p.packages {
		if pkg.isOwn() && pkg.Name != "" {
			files[filepath.Join(pkg.Dir, addedFile)] = fmt.Sprintf("package %s\n\nimport _ %q\n", pkg.Name, gluePath)
		}
	}
	if runsMain {
		files[filepath.Join(p.main().Dir, "main_"+addedFile)] = imports.Replace(mainGlue)
	}
	return nil
}

// importsFor renames the imports of our packages to their places in a program.
func importsFor(tool *toolchain, hasSDK bool) *strings.Replacer {
	var pairs []string
	for _, d := range drivers {
		pairs = append(pairs, guestPath+"/"+d.standIn, d.module)
	}
	addedGuest, _ := tool.added("guest")
	addedListeners, _ := tool.added("listeners")
	pairs = append(pairs, guestPath, addedGuest, listenersPath, addedListeners)
	if addedSDK, _ := tool.added("sdk"); !hasSDK {
		pairs = append(pairs, sdkPath, addedSDK)
	}
	return strings.NewReplacer(pairs...)
}
