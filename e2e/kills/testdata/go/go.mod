module example.com/kills

go 1.25
