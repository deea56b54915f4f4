#!/bin/bash
exec node pool.mjs "$1"
