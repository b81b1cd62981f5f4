package jsobjects_test

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
)

func TestResultsAndStoredValuesAreComplete(t *testing.T) { jstest.Suite(t, "testdata/values.js") }
