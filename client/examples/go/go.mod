module dunlin

go 1.19
