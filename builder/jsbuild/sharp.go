package jsbuild

import (
	"fmt"
	"path/filepath"

	"github.com/evanw/esbuild/pkg/api"

	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

// sharp keeps its own JavaScript. The node replaces only the file that loads the add-on, and the
// modules that choose a binary for the platform. See also runtime/js/project/builtins.ts.
const sharp, platformOfSharp = "sharp", "platform-of-sharp"

// addOnOfSharp replaces the file that loads the add-on.
func addOnOfSharp(file string) api.OnLoadResult {
	export, extension := "module.exports =", filepath.Ext(file)
	if extension == ".mjs" {
		export = "export default"
	}
	const form = "%s require(%q).addOn(() => require('./constructor%s'))"
	return api.OnLoadResult{Contents: new(fmt.Sprintf(form, export, script.Sharp, extension))}
}

func setUpSharp(build api.PluginBuild) {
	modules := api.OnResolveOptions{Filter: `^(detect-libc|\./libvips(\.[cm]js)?)$`}
	build.OnResolve(modules, func(args api.OnResolveArgs) (api.OnResolveResult, error) {
		if m, _ := ReadManifest(filepath.Dir(args.ResolveDir)); m.Name != sharp { // without a manifest, it isn't sharp
			return api.OnResolveResult{}, nil
		}
		return api.OnResolveResult{Path: sharp, Namespace: platformOfSharp}, nil
	})
	build.OnLoad(api.OnLoadOptions{Filter: ".", Namespace: platformOfSharp}, func(api.OnLoadArgs) (api.OnLoadResult, error) {
		return api.OnLoadResult{Contents: new(fmt.Sprintf("module.exports = require(%q).platform", script.Sharp))}, nil
	})
}
