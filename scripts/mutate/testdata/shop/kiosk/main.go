// Command kiosk tries to sell an item that is sold out.
package main

import (
	"fmt"

	"shop"
)

func main() { fmt.Println(shop.Sell(0)) }
