package wrangler

import (
	"fmt"
	"strings"
	"testing"
)

func TestDataFollowsItsIDThroughEdits(t *testing.T) {
	const uuid = "5b0c1e52-7f0a-4c55-9d3e-0a1b2c3d4e5f"
	// Each step has bindings with their names at Cloudflare, and what they get here. The last word is
	// the database with the usual migrations. A ! adds the id above.
	for name, c := range map[string]struct {
		earlier Earlier
		steps   []string
	}{
		"renamed":        {steps: []string{"DB=a: shop,shop", "MAIN=a: shop,shop", "MAIN=<ID>: shop,shop"}},
		"same id":        {steps: []string{"A=a!: shop.A,shop.A", "B=b!: shop.A,shop.A"}},
		"reordered":      {steps: []string{"A=a B=a C=c: shop.A,shop.A,shop.C,shop.A", "C=c B=a A=a: shop.C,shop.A,shop.A,shop.A"}},
		"first removed":  {steps: []string{"A=a B=a: shop.A,shop.A,shop.A", "B=a: shop.A,shop.A"}},
		"split":          {steps: []string{"A=a B=a: shop.A,shop.A,shop.A", "B=b A=a: shop.B,shop.A,shop.A"}},
		"binding reused": {steps: []string{"DB=a: shop,shop", "DB=b OLD=a: shop.DB-2,shop,shop"}},
		"reordered since 0.3": {
			Earlier{Permissions: []string{"sql:read", "sql:database:shop.A"}}, []string{"DB=a A=a: shop.A,shop.A,shop.A"},
		},
		"forged record": {
			Earlier{Stores: map[string]string{"sql:database:DB": "blog", "database_name=b": "shopping.B"}},
			[]string{"DB=a B=b: shop,shop.B,shop"},
		},
		"granted already": {
			Earlier{Stores: map[string]string{"database_name=b": "blog"}, Permissions: []string{"sql:database:blog"}},
			[]string{"DB=a B=b: shop,blog,shop"},
		},
		"own database of 0.3": {Earlier{Permissions: []string{"sql:read"}}, []string{"A=a DB=a: shop,shop,shop"}},
	} {
		for _, step := range c.steps {
			given, want, _ := strings.Cut(step, ": ")
			text := start
			for word := range strings.FieldsSeq(given) {
				binding, id, _ := strings.Cut(word, "=")
				text += fmt.Sprintf("[[d1_databases]]\nbinding = %q\ndatabase_name = %q\n", binding, strings.TrimSuffix(id, "!"))
				if strings.HasSuffix(id, "!") {
					text += fmt.Sprintf("database_id = %q\n", uuid)
				}
			}
			result, err := translate(text, Options{Earlier: c.earlier})
			if err != nil {
				t.Fatal(err)
			}
			got := ""
			for _, b := range result.Scripts[Component].Bindings {
				got += b.Target + ","
			}
			if got += result.Databases[0].Name; got != want {
				t.Errorf("%s: %s gives %s, want %s", name, given, got, want)
			}
			c.earlier = Earlier{Stores: result.Stores}
		}
	}
}
