package main

import "github.com/IBM/sarama"

// The default version predates zstd.
func init() {
	version = sarama.DefaultVersion
	codecs = []string{"none", "gzip", "snappy", "lz4"}
	autoCommit = true
}
