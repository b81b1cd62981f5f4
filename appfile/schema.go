package appfile

import (
	"encoding/json"
	"strings"

	"github.com/wasmatrix/wasmatrix/fact"
)

type object = map[string]any

// Schema returns a JSON schema for app files whose components have these settings. Any value may be
// a variable, so it checks keys and forms, and only offers values.
func Schema(settings []Setting) ([]byte, error) {
	ref := func(name string) object { return object{"$ref": "#/definitions/" + name} }
	orList := func(item object) object { return object{"anyOf": []object{item, {"type": "array", "items": item}}} }
	pairs := func(value object) object {
		return orList(object{"type": []string{"object", "string"}, "additionalProperties": value})
	}
	forms := map[Kind]string{
		Single: "value", Script: "value", List: "list", Arguments: "list", Pairs: "pairs", PairLists: "pairLists",
	}
	properties := object{}
	for _, s := range settings {
		property := object{"description": s.Help, "allOf": []object{ref(forms[s.Kind])}}
		if s.Choices != nil {
			property["examples"] = s.Choices
		}
		properties[s.Name] = property
	}
	properties[DependenciesKey] = object{
		"description": "other components that satisfy the module's imports, by the name of the import or its package",
		"type":        "object", "additionalProperties": object{"type": []string{"string", "object"}},
	}
	for _, key := range []string{InheritAllKey, strings.ReplaceAll(InheritAllKey, "_", "-")} {
		properties[key] = object{
			"description": "true gives the dependencies the component's grants, variables and files", "allOf": []object{ref("value")},
		}
	}
	schema, err := json.MarshalIndent(object{
		"$schema": "http://json-schema.org/draft-07/schema#", "title": "wasmatrix app file",
		"type": "object", "required": []string{"app", "components"},
		"additionalProperties": false, "patternProperties": object{`^(x-|\$schema$)`: object{}},
		"properties": object{
			"app": object{"description": "the name of the app", "allOf": []object{ref("value")}},
			"id": object{
				"description": "any text that tells this project from others; a deploy stops if the app has another id",
				"allOf":       []object{ref("value")},
			},
			"migrations": object{
				"description": "a directory with SQL files, which a deploy applies to the app's database first",
				"allOf":       []object{ref("value")},
			},
			"private-subjects": object{
				"description": "false shares the messages of the components with other apps; by default, they stay within the app",
				"allOf":       []object{ref("value")},
			},
			"components": object{
				"description": "the parts of the app; their instances are named APP.COMPONENT",
				"type":        "object", "minProperties": 1, "maxProperties": fact.MaxComponents,
				"propertyNames": object{"pattern": fact.AppNamePattern}, "additionalProperties": ref("component"),
			},
		},
		"definitions": object{
			"component": object{"type": "object", "properties": properties, "additionalProperties": false},
			"value":     object{"type": []string{"string", "number", "boolean"}},
			"list":      orList(ref("value")), "pairs": pairs(ref("value")), "pairLists": pairs(ref("list")),
		},
	}, "", "  ")
	return append(schema, '\n'), err
}
