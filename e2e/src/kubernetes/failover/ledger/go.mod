module ledger

go 1.27
