module fake-region

go 1.27
