apiVersion: v2
name: sluice
description: The stock engine of flash sales
# `package chart` replaces both versions by that of the binary.
version: 0.2.0
appVersion: 0.2.0
kubeVersion: ">=1.27.0-0"
