module example.com/kills

go 1.27.0
