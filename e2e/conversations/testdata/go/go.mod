module example.com/conversations

go 1.27.0
