// Greeter answers as a CGI script does, with a file and a variable.
package main

import "os"

func main() {
	greeting, err := os.ReadFile("/etc/greeting")
	if err != nil {
		greeting = []byte("no greeting for")
	}
	if _, err := os.Stdout.WriteString("Content-Type: text/plain\n\n" + string(greeting) + " " + os.Getenv("WHO") + "\n"); err != nil {
		panic(err)
	}
}
