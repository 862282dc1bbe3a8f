module sluice.example/sluice.git/client/go

go 1.27
