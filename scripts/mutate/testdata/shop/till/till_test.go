package till

import (
	"testing"

	"shop"
)

func TestSoldOutItemIsNotSold(t *testing.T) {
	if shop.Sell(0) == nil {
		t.Error("it was sold")
	}
}
