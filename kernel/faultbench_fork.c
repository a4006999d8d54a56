// SPDX-License-Identifier: GPL-2.0
/* The guest's half of a fork: which memory to copy, and new host processes for the copy. */

#include <linux/mm.h>
#include <linux/pgtable.h>
#include <linux/sched.h>
#include <asm/tlbflush.h>
#include <as-layout.h>
#include <faultbench.h>
#include <kern_util.h>
#include <mem.h>
#include <mem_user.h>
#include <os.h>
#include <skas.h>
#include <stub-data.h>

/* A copy maps its programs' pages when they are first used, in aligned groups of this size. */
#define MAPPED_AT_ONCE (16 * PAGE_SIZE)

/* All address spaces. The list belongs to skas/mmu.c. */
extern struct list_head faultbench_address_spaces;

static unsigned long free_pages_at(unsigned long pfn)
{
	struct page *page = pfn_to_page(pfn);

	return PageBuddy(page) ? 1UL << page_private(page) : 0;
}

int faultbench_next_used(unsigned long *from, unsigned long *to)
{
	const unsigned long end = min(max_mapnr, PFN_DOWN(physmem_size));
	unsigned long pfn = PFN_DOWN(*from);

	while (pfn < end && free_pages_at(pfn))
		pfn += free_pages_at(pfn);
	*from = PFN_PHYS(pfn);
	while (pfn < end && !free_pages_at(pfn))
		pfn++;
	*to = PFN_PHYS(pfn);
	return *from < *to;
}

static void forget_mappings(pmd_t *pmd)
{
	pte_t *pte = pte_offset_kernel(pmd, 0);

	for (int n = 0; n < PTRS_PER_PTE; n++)
		if (pte_present(pte[n]))
			pte[n] = pte_mkneedsync(pte[n]);
}

/* Registers live in the kernel. A host process holds only mappings, so a new one can replace it. */
static void replace_host_process(struct mm_struct *mm)
{
	struct mm_id *id = &mm->context.id;

	os_close_file(id->sock);
	memset((void *)id->stack, 0, sizeof(struct stub_data));
	id->syscall_data_len = id->syscall_fd_num = 0;
	if (start_userspace(id))
		panic("the copy cannot start a host process");
	unmap(id, 0, STUB_START);
	for (int g = 0; g < USER_PTRS_PER_PGD; g++) {
		p4d_t *p4d = p4d_offset(mm->pgd + g, 0);

		for (int u = 0; p4d_present(*p4d) && u < PTRS_PER_PUD; u++) {
			pud_t *pud = pud_offset(p4d, 0) + u;

			for (int m = 0; pud_present(*pud) && m < PTRS_PER_PMD; m++)
				if (pmd_present(pmd_offset(pud, 0)[m]))
					forget_mappings(pmd_offset(pud, 0) + m);
		}
	}
}

void faultbench_fork(void)
{
	unsigned long long offset;
	int memory = phys_mapping(0, &offset);
	struct mm_struct *mm;
	unsigned long flags;

	local_irq_save(flags);
	initial_thread_cb(faultbench_serve_forks, &memory);
	list_for_each_entry(mm, &faultbench_address_spaces, context.list)
		replace_host_process(mm);
	local_irq_restore(flags);
}

int faultbench_map_again(unsigned long address)
{
	pte_t *pte = address < TASK_SIZE ? virt_to_pte(current->mm, address) : NULL;

	if (!pte || !pte_present(*pte) || !pte_needsync(*pte))
		return 0;
	address = round_down(address, MAPPED_AT_ONCE);
	um_tlb_mark_sync(current->mm, address, address + MAPPED_AT_ONCE);
	return 1;
}
