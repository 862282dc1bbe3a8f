apiVersion: v2
name: sluice
description: The stock engine of flash sales
# `package chart` replaces both versions by that of the binary.
version: 0.1.3
appVersion: 0.1.3
kubeVersion: ">=1.27.0-0"
