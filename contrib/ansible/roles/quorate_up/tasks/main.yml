- name: Make the hosts match the site file
  ansible.builtin.command:
    argv: >-
      {{ [quorate_up_program, '--json', 'up'] + quorate_up_options
         + (['--plan'] if ansible_check_mode else []) + ['--', quorate_up_site] }}
  # With --plan, the command changes nothing.
  check_mode: false
  run_once: true
  register: quorate_up_result
  # A run that fails may have changed something first.
  changed_when: >-
    (((quorate_up_result.stdout | from_json).changes | length > 0)
    if quorate_up_result.rc == 0 else ('"state":"changed"' in quorate_up_result.stderr))
