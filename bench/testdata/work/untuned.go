//go:build timed

package main

import (
	"bytes"
	"compress/gzip"
	"encoding/xml"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// addUntuned adds the work that nobody may profile to improve the compiler.
func addUntuned(mux *http.ServeMux) {
	var log strings.Builder
	for n := range 300 {
		fmt.Fprintf(&log, "10.0.%d.%d user%d@example.com GET /items/%d?page=%d %d\n", n%7, n*31%251, n*n%97, n*7919%1000, n%9, 200+n%3)
	}
	text, address := log.String(), regexp.MustCompile(`(\w+)@(\w+)\.com`)
	type list struct{ Item []item }
	document, err := xml.Marshal(list{items(100)})
	if err != nil {
		panic(err)
	}
	packer := gzip.NewWriter(nil)
	for path, work := range map[string]func(io.Writer) error{
		"/gzip": func(w io.Writer) error {
			packer.Reset(w)
			if _, err := io.WriteString(packer, text); err != nil {
				return err
			}
			return packer.Close()
		},
		"/regexp": func(w io.Writer) error {
			_, err := io.WriteString(w, address.ReplaceAllString(text, "$2/$1"))
			return err
		},
		"/xml": func(io.Writer) error { return xml.NewDecoder(bytes.NewReader(document)).Decode(new(list)) },
		"/words": func(w io.Writer) error {
			counts := map[string]int{}
			for word := range strings.FieldsSeq(text) {
				counts[strings.ToLower(word)]++
			}
			_, err := io.WriteString(w, slices.Sorted(maps.Keys(counts))[0])
			return err
		},
	} {
		mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) {
			if err := work(w); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
		})
	}
}
