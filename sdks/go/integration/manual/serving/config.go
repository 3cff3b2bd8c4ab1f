package main

import (
	"os"

	hf "holdfast"
)

// This file has the configurations with which the page replaces the one in main.

func remoteConfig() hf.ServeConfig {
	config := hf.ServeConfig{Addr: ":9080", IdentityKeys: []string{"publickeyv1_…"}}
	return config
}

func containerConfig() hf.ServeConfig {
	config := hf.ServeConfig{Addr: ":9080", IdentityKeys: []string{os.Getenv("IDENTITY_KEY")}}
	return config
}
