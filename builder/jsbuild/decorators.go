package jsbuild

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/evanw/esbuild/pkg/api"
	"github.com/tailscale/hujson"
)

// Only tsc records the types of decorated members. Without them, NestJS injects nothing, and its
// ValidationPipe lets all input pass.

// readsTypes reports whether a bundle has a package that reads the types of decorated members.
func readsTypes(source []byte) bool { return mentions(source, "design:paramtypes", "design:type") }

// refuseDecoratorMetadata returns an error if the app is in TypeScript, and asks for those types.
func (b *bundler) refuseDecoratorMetadata() error {
	if !needsCompiler(b.entry) {
		return nil
	}
	config := b.tsconfig()
	if config == "" {
		return nil
	}
	emits, err := emitsMetadata(config, nil)
	if err != nil {
		return invalid("%w", err)
	}
	if emits == nil || !*emits {
		return nil
	}
	return invalid("%s sets emitDecoratorMetadata, which only tsc follows, so packages such as NestJS would find no types "+
		"to inject or to validate: build the app with tsc, and name the result as the module. "+
		"If the app doesn't need those types, set the option to false", config)
}

// tsconfig returns the file with the settings of the entry, or "".
func (b *bundler) tsconfig() string {
	if b.TSConfig != "" {
		return b.absolute(b.TSConfig)
	}
	for dir := range upwards(filepath.Dir(b.entry)) {
		if config := firstFile(filepath.Join(dir, "tsconfig.json")); config != "" {
			return config
		}
	}
	return ""
}

// emitsMetadata returns the option emitDecoratorMetadata of a file or of those that it extends, or
// nil if none has it. seen are the files that extend this one.
func emitsMetadata(file string, seen []string) (*bool, error) {
	var config struct {
		Extends         any // a name, or a list
		CompilerOptions struct{ EmitDecoratorMetadata *bool }
	}
	if err := readJSONC(file, &config); err != nil {
		return nil, fmt.Errorf("read %s: %w", file, err)
	}
	if own := config.CompilerOptions.EmitDecoratorMetadata; own != nil {
		return own, nil
	}
	bases, isList := config.Extends.([]any)
	if !isList {
		bases = []any{config.Extends}
	}
	seen = append(seen, file)
	for _, one := range slices.Backward(bases) {
		name, _ := one.(string)
		base := baseOf(name, filepath.Dir(file))
		if base == "" || slices.Contains(seen, base) { // esbuild reports both
			continue
		}
		if emits, err := emitsMetadata(base, seen); emits != nil || err != nil {
			return emits, err
		}
	}
	return nil, nil
}

func readJSONC(file string, into any) error {
	loaded, _, err := loadText(file, api.LoaderJSON)
	if err != nil {
		return err
	}
	// A comment must end with its line.
	standard, err := hujson.Standardize([]byte(*loaded.Contents + "\n"))
	if err != nil {
		return err
	}
	return json.Unmarshal(standard, into)
}

// baseOf returns the file that the key extends names in a directory, or "".
func baseOf(name, dir string) string {
	switch pkg := packageOf(name); {
	case name == "":
		return ""
	case pkg != "":
		if dir = installedIn(pkg, dir); dir == "" {
			return ""
		}
		name = filepath.Join(dir, name[len(pkg):])
	case !filepath.IsAbs(name):
		name = filepath.Join(dir, name)
	}
	return firstFile(name, name+".json", filepath.Join(name, "tsconfig.json"))
}

// firstFile returns the first path at which there is a regular file, or "".
func firstFile(paths ...string) string {
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
			return path
		}
	}
	return ""
}
