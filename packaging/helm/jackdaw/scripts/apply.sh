# shellcheck shell=bash
# Applies the declared topics and users.
write_command_config
exec jackdaw apply "$@" /etc/jackdaw/apply/*/*
