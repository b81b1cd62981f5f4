package deploy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/component"
)

// inheritance is what a dependency would get from its component.
type inheritance struct {
	Component  string   `json:"component"`
	Dependency string   `json:"dependency"`
	Inherits   []string `json:"inherits"`
	// New is unset if the token may not read the running module. Inherits is then complete, instead of
	// listing only what is added.
	New bool `json:"new"`
}

// inheritedWords explains the words whose reach is not obvious.
var inheritedWords = map[string]string{
	fact.InheritAll: "all grants, secrets, variables and files",
	"environment":   "environment (with its secrets)",
	"variables":     "variables (with their secrets)",
}

func (i inheritance) String() string {
	var words []string
	for _, word := range i.Inherits {
		if explained, ok := inheritedWords[word]; ok {
			word = explained
		}
		words = append(words, word)
	}
	verb := "inherits"
	if i.New {
		verb = "newly inherits"
	}
	return output.Clean(fmt.Sprintf("dependency %s of %s %s %s", i.Dependency, i.Component, verb, strings.Join(words, ", ")))
}

// newlyInherited returns what the dependencies inherit after a release, but not before it. A spec
// doesn't say that: it is part of the module.
func (r *Resolved) newlyInherited(ctx context.Context, c *client.Client, next *pb.Release) (all []inheritance, _ error) {
	for _, change := range next.GetChanges() {
		name, before := change.GetComponent(), change.GetSpecBefore()
		heirs := slices.DeleteFunc(slices.Clone(r.dependencies[name]),
			func(d component.Dependency) bool { return len(d.Inherits) == 0 })
		if len(heirs) == 0 || before.GetModuleHash() == r.modules[bundleKey(name)].Hash {
			continue
		}
		former, err := runningDependencies(ctx, c, before)
		if code := rpc.CodeOf(err); err != nil && code != rpc.PermissionDenied && code != rpc.ModuleNotFound {
			return nil, fmt.Errorf("read the dependencies of the running version of %s: %w", name, err)
		}
		for _, d := range heirs {
			if added := addedWords(d, former); len(added) > 0 {
				all = append(all, inheritance{Component: name, Dependency: d.Name, Inherits: added, New: err == nil})
			}
		}
	}
	return all, nil
}

// addedWords returns what a dependency inherits beyond its namesake among the former ones.
func addedWords(d component.Dependency, former []component.Dependency) []string {
	var had []string
	if n := slices.IndexFunc(former, func(other component.Dependency) bool { return other.Name == d.Name }); n >= 0 {
		had = former[n].Inherits
	}
	return slices.DeleteFunc(slices.Clone(d.Inherits), func(word string) bool {
		return slices.Contains(had, word) || slices.Contains(had, fact.InheritAll)
	})
}

// runningDependencies reads the list at the start of a module in the cluster.
func runningDependencies(ctx context.Context, c *client.Client, spec *pb.InstanceSpec) ([]component.Dependency, error) {
	if !spec.GetHasDependencies() {
		return nil, nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var start []byte
	for piece, err := range rpc.Messages(c.Operator.ExportModule(ctx, &pb.ExportModuleRequest{ModuleHash: spec.GetModuleHash()})) {
		if err != nil {
			return nil, err
		}
		start = append(start, piece.GetChunk()...)
		if all, ok := component.DependenciesOf(start); ok {
			return all, nil
		}
	}
	return nil, errors.New("the module has no complete list of them")
}
